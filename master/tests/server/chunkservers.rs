//! Chunkservers in memory, for a real client.

use super::many_nodes::{Imitation, address_of, membership};
use super::{Talk, admin};
use async_trait::async_trait;
use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use bytes::Bytes;
use cairn_client::{Client, ClientConfig};
use cairn_common::auth::WriteToken;
use cairn_common::chunk::{ChunkAddress, VerifiedChunk};
use cairn_common::ids::{NodeId, TenantId};
use cairn_common::limits::FRAGMENT_MIN_BYTES;
use cairn_common::name::{BucketName, FilePath};
use cairn_common::net::{FrameHandler, Peer, serve, token_from_header};
use cairn_common::seam::{BodyStream, BoxedIo, CallError, OsRandom, SystemClock, Transport};
use cairn_common::wire::chunk::{ChunkError, ChunkReply, ChunkRequest, header};
use cairn_common::wire::coding::SetCode;
use cairn_common::wire::command::Command;
use cairn_common::wire::frame::Service;
use cairn_common::wire::master::Caller;
use cairn_common::wire::{Extensible, decode, encode};
use cairn_master::MasterServer;
use futures::{StreamExt as _, stream};
use http::{Method, Request, Response, StatusCode};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

/// The shortest file that 4+2 codes.
pub(super) const FILE_BYTES: usize = 4 * FRAGMENT_MIN_BYTES as usize;

/// They share one store, and give chunks and fragments only whole.
struct Chunkservers<F> {
    by_address: BTreeMap<String, Imitation>,
    stored: Mutex<BTreeMap<ChunkAddress, VerifiedChunk>>,
    refusal: Arc<F>,
    server: Arc<MasterServer>,
}

/// Renews the receipts of a node, as of its newest start.
struct Renewals<F> {
    node: NodeId,
    lengths: BTreeMap<ChunkAddress, u32>,
    refusal: Arc<F>,
    server: Arc<MasterServer>,
}

/// A client of the imitations that have joined `server`. Each answers a request with its `refusal`, if there is one.
pub(super) async fn client_of(
    server: &Arc<MasterServer>,
    refusal: impl Fn(&Imitation) -> Option<ChunkError> + Send + Sync + 'static,
) -> Client {
    let nodes = Imitation::all_of(&membership(server).await);
    let by_address = nodes.into_iter().map(|it| (address_of(it.node.0), it)).collect();
    let (stored, refusal) = (Mutex::default(), Arc::new(refusal));
    let transport = Arc::new(Chunkservers { by_address, stored, refusal, server: Arc::clone(server) });
    let config = ClientConfig { find: false, ..ClientConfig::new(Vec::<String>::new()) };
    Client::embedded(Arc::clone(server) as Arc<_>, None, admin(), None, transport, &config).await.unwrap()
}

/// Makes the bucket `copies` with three replicas, and codes all others with 4+2.
pub(super) async fn store_in_both_forms(server: &MasterServer) {
    let (mut talk, name) = (Talk::open(server, admin()).await, BucketName::new("copies").unwrap());
    talk.say(Command::CreateBucket { name, tenant: TenantId::FIRST, replicas: Some(3), lock: false }).await.unwrap();
    let code = SetCode { setting: "4+2".parse().unwrap(), compresses: Some(false) };
    talk.say(Command::SetCode(Extensible(code))).await.unwrap();
}

pub(super) fn random_body(path: &FilePath, length: usize) -> Vec<u8> {
    let mut body = vec![0; length];
    blake3::Hasher::new().update(path.to_string().as_bytes()).finalize_xof().fill(&mut body);
    body
}

/// `node_costs` leaves this function out of its counts, by its name.
#[inline(never)]
fn imitated_answer(
    stored: &mut BTreeMap<ChunkAddress, VerifiedChunk>,
    node: &Imitation,
    request: &Request<Bytes>,
) -> Response<Vec<u8>> {
    let address = request.uri().path().strip_prefix("/v1/chunks/").unwrap().parse().unwrap();
    if request.method() == Method::GET {
        let chunk = &stored[&address];
        return Response::builder()
            .header(header::CHUNK_LENGTH, chunk.data().len())
            .header(header::HEAD_LENGTH, chunk.proof().len())
            .header(header::SLICE_START, 0)
            .body([&chunk.proof()[..], chunk.data()].concat())
            .unwrap();
    }
    let head = request.headers().get(header::STRIPE_HEAD).map(|it| BASE64_URL_SAFE_NO_PAD.decode(it).unwrap());
    let chunk = VerifiedChunk::check_with(address, head.unwrap_or_default().into(), request.body().clone()).unwrap();
    let token: WriteToken = token_from_header(request.headers()).unwrap();
    let receipt = node.receipt(&address, chunk.length(), token.window);
    stored.insert(address, chunk);
    Response::new(encode(&receipt))
}

#[async_trait]
impl<F: Fn(&Imitation) -> Option<ChunkError> + Send + Sync + 'static> Transport for Chunkservers<F> {
    async fn connect(&self, address: &str) -> Result<BoxedIo, CallError> {
        let (node, refusal, server) =
            (self.by_address[address].node, Arc::clone(&self.refusal), Arc::clone(&self.server));
        let lengths = self.stored.lock().unwrap().iter().map(|(address, chunk)| (*address, chunk.length())).collect();
        let handler = Arc::new(Renewals { node, lengths, refusal, server: Arc::clone(&server) });
        let (ours, theirs) = tokio::io::duplex(1 << 16);
        tokio::spawn(
            async move { serve(Box::new(theirs), None, &SystemClock::new(), &OsRandom, &*server, handler).await },
        );
        Ok(Box::new(ours))
    }

    async fn http(&self, address: &str, request: Request<Bytes>) -> Result<Response<BodyStream>, CallError> {
        if request.uri() == "/healthz" {
            return Ok(Response::new(stream::empty().boxed()));
        }
        let node = &self.by_address[address];
        let answer = match (self.refusal)(node) {
            Some(error) => Response::builder().status(StatusCode::SERVICE_UNAVAILABLE).body(encode(&error)).unwrap(),
            None => imitated_answer(&mut self.stored.lock().unwrap(), node, &request),
        };
        Ok(answer.map(|body| stream::iter([Ok(body.into())]).boxed()))
    }
}

#[async_trait]
impl<F: Fn(&Imitation) -> Option<ChunkError> + Send + Sync + 'static> FrameHandler for Renewals<F> {
    async fn request(&self, _: &Caller, _: Option<Peer>, _: Service, body: Bytes) -> Option<Bytes> {
        let ChunkRequest::Touch(asked) = decode(&body).unwrap() else { panic!("it only renews receipts") };
        let node = Imitation::all_of(&membership(&self.server).await).into_iter().find(|it| it.node == self.node)?;
        let receipt = node.receipt(&asked.address, self.lengths[&asked.address], asked.token.window);
        Some(encode(&(self.refusal)(&node).map_or(Ok(ChunkReply::Receipt(receipt)), Err)).into())
    }

    async fn message(&self, _: &Caller, _: Service, _: Bytes) -> Option<()> {
        None
    }
}
