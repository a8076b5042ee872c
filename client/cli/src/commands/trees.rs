//! The two sides of `sync`, `diff` and `snap diff`.

use super::records::address;
use super::sources::must_be_folder;
use crate::address::{Address, Remote};
use crate::context::CommandContext;
use crate::failure::{Exit, Failure};
use crate::filter::{Filter, FilterArgs};
use crate::merge::{self, FileLocation, TreeFile, TreeStream};
use crate::walk::Links;
use cairn_client::Client;
use clap::Args;
use std::ffi::OsString;
use std::path::PathBuf;

/// Which files of two trees are compared, and how.
#[derive(Args, Debug)]
pub(super) struct CompareOptions {
    /// Compare only sizes: reads nothing, and misses changes that keep the size
    #[arg(long)]
    pub(super) size_only: bool,
    /// How to treat symbolic links in a local directory; in the destination of a sync they are never followed
    #[arg(long, value_enum, default_value_t)]
    pub(super) links: Links,
    #[command(flatten)]
    pub(super) filter: FilterArgs,
}

/// One side.
#[derive(Clone)]
#[allow(clippy::large_enum_variant, reason = "a command has two")]
pub(super) enum Tree {
    /// A directory.
    Local(PathBuf),
    /// An address, with the client of its cluster.
    Remote(Remote, Client),
}

impl Tree {
    /// The path or address of one of its files.
    pub(super) fn shown(&self, file: &TreeFile) -> String {
        match (self, &file.place) {
            (_, FileLocation::Local(path)) => path.display().to_string(),
            (Tree::Remote(root, _), FileLocation::Remote(path, _)) => address(root.profile.as_deref(), path),
            (Tree::Local(_), FileLocation::Remote(path, _)) => address(None, path),
        }
    }

    /// The tree at an argument.
    pub(super) async fn open(session: &CommandContext, argument: &OsString) -> Result<Tree, Failure> {
        match Address::parse(argument)? {
            Address::Local(path) => Ok(Tree::Local(path)),
            Address::Remote(remote) => {
                let client = session.clients.of(&remote).await?;
                Ok(Tree::Remote(remote, client))
            }
            Address::Standard => Err(Failure::new(Exit::Usage, "-: a directory or an address is required")),
        }
    }

    /// Fails if it is an address with nothing below it.
    pub(super) async fn must_be_there(&self) -> Result<(), Failure> {
        match self {
            Tree::Local(_) => Ok(()),
            Tree::Remote(root, client) => must_be_folder(client, root, "for one file: cairn get, cairn cp").await,
        }
    }

    /// A filter in which patterns may begin with the whole path of this side.
    pub(super) fn rooted(&self, filter: Filter) -> Filter {
        match self {
            Tree::Local(root) => filter.below(root),
            Tree::Remote(..) => filter,
        }
    }

    /// Its files, in order.
    pub(super) fn files(&self, session: &CommandContext, links: Links, filter: &Filter) -> TreeStream {
        self.files_with_metadata(session, links, filter, &[])
    }

    /// The same, with the user metadata of these names.
    pub(super) fn files_with_metadata(
        &self,
        session: &CommandContext,
        links: Links,
        filter: &Filter,
        names: &[&str],
    ) -> TreeStream {
        match self {
            Tree::Local(root) => merge::local(root.clone(), links, filter.clone(), session.pool.clone()),
            Tree::Remote(root, client) => merge::remote(client, root.clone(), filter.clone(), names),
        }
    }
}
