//! A gateway on real sockets before a real master and chunkserver in this process, and a client that sends exactly what it is told to.
//!
//! ```ignore
//! let gateway = TestGateway::with_bucket().await;
//! let reader = gateway.add_key(TestKey::new("AKREADER").grant("bucket/open=read")).await;
//! let stranger = gateway.add_key(TestKey::new("AKSTRANGER").tenant(2).grant("*=all")).await;
//! gateway.s3(Request::new("PUT", "/bucket/open/a").body("hello")).await;
//! assert_eq!(gateway.api_as(&reader, Request::new("GET", "/v1/objects/bucket/open/a")).await.text(), "hello");
//! assert_eq!(gateway.s3_as(&stranger, Request::new("GET", "/bucket/open/a")).await.code(), "AccessDenied");
//! ```
//!
//! Every [`TestGateway`] is a new cluster. Its time stands still until [`TestGateway::advance`]: what the gateway has cached stays
//! cached, and the periodic tasks of master and chunkserver wait. Only the client library and requests to other stores go by the
//! machine's clock.

mod chunks;
pub(crate) mod http;
mod keys;
mod master;
pub(crate) mod sign;
mod spy;
mod stored;
mod time;
mod timed_client;

pub(crate) use keys::TestKey;
pub(crate) use stored::bucket;
pub(crate) use time::eventually;
pub(crate) use timed_client::TimedClient;

use self::http::{Answer, Request};
use cairn_client::{Client, ClientConfig};
use cairn_common::listen::{ListenOptions, Listener, Shutdown};
use cairn_common::seam::{Clock as _, HttpTransport, OsRandom, TlsTrust, Transport};
use cairn_common::wire::master::{Caller, Master};
use cairn_gateway::{Gateway, GatewayOptions};
use chunks::TestChunkserver;
use master::MasterThread;
use sign::{Signer, sha256};
use spy::MasterSpy;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use time::ManualClock;

/// The first access key of every test cluster: it may do everything.
pub(crate) const ACCESS: &str = "AKROOT";
/// Its secret.
pub(crate) const SECRET: &str = "wJalrXUtnFEMI/K7MDENG+bPxRfiCYEXAMPLEKEY";

/// A gateway and its cluster. Dropping it stops both, and removes their files.
pub(crate) struct TestGateway {
    pub(crate) s3: SocketAddr,
    pub(crate) api: SocketAddr,
    pub(crate) website: SocketAddr,
    /// A client with the key [`ACCESS`] that goes around the gateway.
    pub(crate) admin: Client,
    /// The gateway's calls to the master.
    pub(crate) master: Arc<MasterSpy>,
    pub(crate) chunks: TestChunkserver,
    pub(crate) gateway: Gateway,
    /// The gateway's clock.
    pub(crate) clock: Arc<ManualClock>,
    /// It shows the same time. It is another one so that [`ManualClock::sleeper`] sees only the gateway.
    cluster_clock: Arc<ManualClock>,
    shutdown: Shutdown,
    _master_thread: MasterThread,
}

/// `None`: the default.
#[derive(Default)]
struct Budgets {
    inline_bytes: Option<u64>,
    buffer_bytes: Option<usize>,
}

impl TestGateway {
    /// With default options, and no bucket.
    pub(crate) async fn start() -> TestGateway {
        TestGateway::without_bucket(GatewayOptions::default(), Budgets::default()).await
    }

    /// With default options, and a bucket called `bucket`.
    pub(crate) async fn with_bucket() -> TestGateway {
        TestGateway::with(GatewayOptions::default()).await
    }

    /// With these options, and a bucket called `bucket`.
    pub(crate) async fn with(options: GatewayOptions) -> TestGateway {
        let gateway = TestGateway::without_bucket(options, Budgets::default()).await;
        gateway.make_bucket("bucket").await;
        gateway
    }

    /// With default options, a bucket called `bucket`, and a master that wants so many bytes inline at most.
    pub(crate) async fn with_inline_budget(bytes: u64) -> TestGateway {
        TestGateway::with_budgets(Budgets { inline_bytes: Some(bytes), ..Budgets::default() }).await
    }

    /// With default options, a bucket called `bucket`, and as little memory for chunks as a client can have.
    pub(crate) async fn with_smallest_buffers() -> TestGateway {
        TestGateway::with_budgets(Budgets { buffer_bytes: Some(0), ..Budgets::default() }).await
    }

    async fn with_budgets(budgets: Budgets) -> TestGateway {
        let gateway = TestGateway::without_bucket(GatewayOptions::default(), budgets).await;
        gateway.make_bucket("bucket").await;
        gateway
    }

    async fn without_bucket(options: GatewayOptions, budgets: Budgets) -> TestGateway {
        let (clock, cluster_clock) = (ManualClock::new(), ManualClock::new());
        let transport: Arc<dyn Transport> = Arc::new(HttpTransport::new(&TlsTrust::System).unwrap());
        let (master_thread, master) =
            MasterThread::start(cluster_clock.clone(), transport.clone(), budgets.inline_bytes).await;
        let chunks = TestChunkserver::start(master.clone(), cluster_clock.clone(), transport.clone()).await;
        let connect = async |master: Arc<dyn Master>, caller| {
            let mut config = ClientConfig::new(Vec::<String>::new());
            config.buffer_bytes = budgets.buffer_bytes.unwrap_or(config.buffer_bytes);
            Client::embedded(master, None, caller, Some(chunks.local_node()), transport.clone(), &config).await.unwrap()
        };
        let admin = connect(master.clone(), Caller::Key(ACCESS.to_owned())).await;
        let master = MasterSpy::new(master);
        let client = connect(master.clone(), Caller::Node(master::NODE)).await;
        let gateway = Gateway::with_seams(client, options, clock.clone(), Arc::new(OsRandom));
        let shutdown = Shutdown::new();
        let serve = async |router| {
            let listener = Listener::bind("127.0.0.1:0", ListenOptions::default()).await.unwrap();
            let address = listener.local_addr().unwrap();
            tokio::spawn(listener.serve(router, shutdown.clone(), Duration::from_secs(5)));
            address
        };
        TestGateway {
            s3: serve(gateway.s3_router()).await,
            api: serve(gateway.native_router()).await,
            website: serve(gateway.website_router()).await,
            admin,
            master,
            chunks,
            gateway,
            clock,
            cluster_clock,
            shutdown,
            _master_thread: master_thread,
        }
    }

    /// A client with another key that goes around the gateway.
    pub(crate) async fn client_of(&self, key: &Signer) -> Client {
        let (config, caller) = (ClientConfig::new(Vec::<String>::new()), Caller::Key(key.access.clone()));
        let transport = Arc::new(HttpTransport::new(&TlsTrust::System).unwrap());
        Client::embedded(self.master.clone(), None, caller, Some(self.chunks.local_node()), transport, &config)
            .await
            .unwrap()
    }

    /// Moves the time of gateway, master and chunkserver.
    pub(crate) fn advance(&self, by: Duration) {
        self.cluster_clock.advance(by);
        self.clock.advance(by);
    }

    /// Moves time second by second until something has happened: for what periodic tasks do, to which any one step is one turn.
    pub(crate) async fn advance_until(&self, what: &str, has_happened: impl AsyncFn() -> bool) {
        let step = async || {
            self.advance(Duration::from_secs(1));
            has_happened().await
        };
        eventually(what, step).await;
    }

    /// Sends a request to S3, signed with its body by the key [`ACCESS`].
    pub(crate) async fn s3(&self, request: Request) -> Answer {
        self.s3_as(&Signer::default(), request).await
    }

    /// The same by another key. It signs at the gateway's time.
    pub(crate) async fn s3_as(&self, key: &Signer, request: Request) -> Answer {
        let signer = Signer { time: sign::time(self.clock.monotonic().as_secs().cast_signed()), ..key.clone() };
        let payload = sha256(&request.body);
        signer.sign(request, self.s3, &payload).send(self.s3).await
    }

    /// Sends a request to the HTTP API with the key [`ACCESS`].
    pub(crate) async fn api(&self, request: Request) -> Answer {
        self.api_as(&Signer::default(), request).await
    }

    /// The same with another key.
    pub(crate) async fn api_as(&self, key: &Signer, request: Request) -> Answer {
        request.with("authorization", key.basic()).send(self.api).await
    }
}

impl Drop for TestGateway {
    fn drop(&mut self) {
        self.shutdown.begin();
    }
}

/// Bytes that do not repeat.
pub(crate) fn noise(length: usize) -> Vec<u8> {
    let mut state = 0x9e37_79b9_7f4a_7c15_u64;
    let mut bytes = Vec::with_capacity(length + 8);
    while bytes.len() < length {
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        bytes.extend_from_slice(&state.to_le_bytes());
    }
    bytes.truncate(length);
    bytes
}
