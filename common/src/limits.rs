//! The bounds that several crates share, or that users meet. Sizes are in bytes, times in milliseconds.
//!
//! A queue, a buffer or a wait without a bound is a defect. One that concerns a single module is a constant there.

/// Smallest chunk that content-defined cutting makes, but for the last of a file.
pub const CHUNK_MIN_BYTES: u32 = 256 << 10;
/// Average chunk of content-defined cutting. A power of two: the chunker's masks are made for those.
pub const CHUNK_AVERAGE_BYTES: u32 = 1 << 20;
/// Largest chunk of any cutting; also the largest record body and the largest chunk request body.
pub const CHUNK_MAX_BYTES: u32 = 4 << 20;
/// Chunks of fixed cutting, on the gateway path.
pub const CHUNK_FIXED_BYTES: u32 = 1 << 20;
/// Bytes that one chaining value of a chunk's outboard covers.
pub const GROUP_BYTES: u32 = 64 << 10;
/// Groups of the largest chunk.
pub const GROUPS_MAX: u32 = CHUNK_MAX_BYTES / GROUP_BYTES;
/// Files up to this size live in the masters.
pub const INLINE_MAX_BYTES: u64 = 16 << 10;
/// The same while the masters' budget for them is used up: a manifest and a reference would save them little.
pub const INLINE_ALWAYS_BYTES: u64 = 256;
/// Largest file: 5 TiB, as S3.
pub const FILE_MAX_BYTES: u64 = 5 << 40;

/// Entries of a full manifest segment.
pub const SEGMENT_ENTRIES: usize = 1024;
/// Longest key of a file.
pub const KEY_MAX_BYTES: usize = 1024;
/// Sum of a file's user metadata names and values, as S3.
pub const USER_METADATA_MAX_BYTES: usize = 2 << 10;
/// The redirect of an object, as S3.
pub const REDIRECT_MAX_BYTES: usize = 2 << 10;
/// Sum of all attributes of a file.
pub const ATTRIBUTES_MAX_BYTES: usize = 16 << 10;
/// Names and values of the checksums of one part: those of all algorithms of S3 have 98. An answer or a row may have those of all
/// parts of a file.
pub const PART_CHECKSUMS_MAX_BYTES: usize = 128;
/// Parts of a multipart upload.
pub const PARTS_MAX: u32 = 10_000;
/// Smallest part of a multipart upload but for the last.
pub const PART_MIN_BYTES: u64 = 5 << 20;
/// Largest part of a multipart upload and largest single S3 PUT.
pub const PART_MAX_BYTES: u64 = 5 << 30;
/// Appends to an upload that each become a part. Later ones make its last part longer.
pub const APPENDED_PARTS_MAX: u32 = 1_000;
/// Parts after those. A plain upload has one; an encrypted one begins another after each append that failed. Each kind is released in one
/// step when the upload expires.
pub const GROWING_PARTS_MAX: u32 = 500;
/// Length of an upload that is appended to: parts of 2 GiB take half of its parts, and leave the others to broken connections.
pub const APPENDED_MAX_BYTES: u64 = 1 << 40;
/// Keys in one list page, one batch delete, one atomic rename or batch.
pub const LIST_MAX_KEYS: u32 = 1000;
/// Names of user metadata that a listing is asked for.
pub const LISTED_METADATA_NAMES_MAX: usize = 16;
/// Of those, the names and values that a listing has of one file.
pub const LISTED_METADATA_MAX_BYTES: usize = 256;
/// Names that one query checks for changes by applications: those of a page from each of two stores.
pub const CHANGED_NAMES_MAX: usize = 2 * LIST_MAX_KEYS as usize;
/// Imports that gateways run concurrently; others wait until one has ended.
pub const IMPORT_JOBS_MAX: usize = 8;
/// File changes in one atomic batch.
pub const CHANGES_MAX: usize = LIST_MAX_KEYS as usize;
/// Bytes of all of them, as the log has them.
pub const CHANGES_MAX_BYTES: usize = 4 << 20;
/// Buckets in one page of a list of them.
pub const BUCKETS_PAGE_MAX: usize = 1000;
/// Such a page ends when the tags and public prefixes of its buckets reach this many bytes.
pub const BUCKETS_PAGE_BYTES: usize = 1 << 20;
/// Buckets of a tenant.
pub const BUCKETS_MAX: u32 = 10_000;
/// Ranges that one manifest may have of others: a file of the most parts, some of them copied from such a file.
pub const RANGES_MAX: u64 = 2 * PARTS_MAX as u64;
/// Rules of a bucket's lifecycle, as S3.
pub const LIFECYCLE_RULES_MAX: usize = 1000;
/// Characters of the name of such a rule, as S3.
pub const LIFECYCLE_ID_MAX_CHARS: usize = 255;
/// Days that such a rule can wait for: a hundred years.
pub const LIFECYCLE_DAYS_MAX: u32 = 36_500;
/// Noncurrent versions that such a rule can keep, as S3.
pub const LIFECYCLE_KEPT_MAX: u32 = 100;
/// Versions of one key, the newest, that the rules are evaluated on in one pass.
pub const LIFECYCLE_WALK_MAX: usize = 100_000;
/// Versions that one command expires under lifecycle rules.
pub const EXPIRED_AT_ONCE_MAX: usize = 1000;
/// Rules for cross-origin access of a bucket, as S3.
pub const CORS_RULES_MAX: usize = 100;
/// Bytes of all of them, as S3.
pub const CORS_MAX_BYTES: usize = 64 << 10;
/// Notifications of a bucket.
pub const NOTIFICATIONS_MAX: usize = 100;
/// Bytes of all texts in them.
pub const NOTIFICATIONS_MAX_BYTES: usize = 64 << 10;
/// Webhooks of a cluster.
pub const WEBHOOKS_MAX: usize = 100;
/// The address of a webhook.
pub const WEBHOOK_URL_MAX_BYTES: usize = 2048;
/// The token that a webhook is called with.
pub const WEBHOOK_TOKEN_MAX_BYTES: usize = 4096;
/// Events of a bucket that are sent to a webhook before their delivery is recorded.
pub const DELIVERED_AT_ONCE: u32 = 100;
/// Requests whose caller a leader remembers, for the events sent to webhooks.
pub const REQUESTS_REMEMBERED_MAX: usize = 16_384;
/// Concurrent webhook deliveries of events of different files.
pub const DELIVERIES_MAX: usize = 8;
/// How long a webhook may take to answer.
pub const WEBHOOK_ANSWER_MS: u64 = 10_000;
/// Pause after the first failure of a webhook; it doubles with each further one.
pub const WEBHOOK_RETRY_MS: u64 = 1_000;
/// Longest pause between two tries.
pub const WEBHOOK_RETRY_MAX_MS: u64 = 60_000;
/// Undelivered events are kept at least this long, however large their bucket's history is, and at most as far
/// back as that history goes.
pub const UNDELIVERED_KEPT_MS: u64 = 3_600_000;
/// How long lost events are reported to administrators.
pub const LOST_EVENTS_TOLD_MS: u64 = 24 * 3_600_000;
/// Routing rules of a bucket's website, as S3.
pub const WEBSITE_RULES_MAX: usize = 50;
/// Bytes of all of them.
pub const WEBSITE_MAX_BYTES: usize = 64 << 10;
/// Key prefix of access logs: the longest suffix still fits into a key.
pub const LOG_PREFIX_MAX_BYTES: usize = KEY_MAX_BYTES / 2;
/// Bytes of a bucket's policy, as S3.
pub const POLICY_MAX_BYTES: usize = 20 << 10;
/// Budget for evaluating policies for one request, in character comparisons: some ten milliseconds. Beyond it, access is denied.
pub const POLICY_STEPS_MAX: u32 = 10_000_000;
/// Tags of a file, as S3.
pub const FILE_TAGS_MAX: u32 = 10;
/// Tags of a bucket, as S3.
pub const BUCKET_TAGS_MAX: u32 = 50;
/// Characters of a tag's name, as S3.
pub const TAG_NAME_MAX_CHARS: usize = 128;
/// Characters of a tag's value, as S3.
pub const TAG_VALUE_MAX_CHARS: usize = 256;
/// Grants of an access control list, as S3.
pub const ACL_GRANTS_MAX: usize = 100;
/// Publicly readable prefixes of a bucket.
pub const PUBLIC_PREFIXES_MAX: usize = 100;
/// Access keys of a cluster, until its upgrade from 0.2.0 is finished.
pub const ACCESS_KEYS_MAX: u64 = 10_000;
/// The same afterwards, with those of users. Temporary keys are issued while a quarter of them is free.
pub const ALL_KEYS_MAX: u64 = 2_000_000;
/// Keys of the users and roles of one account, temporary ones among them.
pub const ACCOUNT_KEYS_MAX: u32 = 500_000;
/// Access keys of a user.
pub const USER_KEYS_MAX: usize = 100;
/// Temporary keys of one user, role or access key that have not expired.
pub const TEMPORARY_KEYS_MAX: u32 = 10_000;
/// The shortest and the longest life that can be asked for a temporary key, in seconds.
pub const TEMPORARY_KEY_S: std::ops::RangeInclusive<u32> = 900..=12 * 3600;
/// The life of a role's key unless another is asked for, and the longest unless the role allows more, in seconds.
pub const ROLE_SESSION_DEFAULT_S: u32 = 3600;
/// How long after a sign-in by OpenID Connect the keys of its user work.
pub const OPENID_TRUST_MS: u64 = 30 * 24 * 3_600_000;
/// Accounts that have a name or identities.
pub const ACCOUNTS_MAX: usize = 10_000;
/// Users of an account.
pub const USERS_MAX: u32 = 200_000;
/// Groups of an account; and its roles, and its managed policies.
pub const ENTITIES_MAX: u32 = 20_000;
/// Identity providers of an account.
pub const PROVIDERS_MAX: u32 = 32;
/// Groups that a user is put into, and those that its provider gives it.
pub const USER_GROUPS_MAX: usize = 500;
/// Managed policies of a user, group or role; and its inline ones, which have [`POLICY_MAX_BYTES`] together.
pub const ENTITY_POLICIES_MAX: usize = 20;
/// Versions of a managed policy, as in IAM.
pub const POLICY_VERSIONS_MAX: usize = 5;
/// Administrative changes that the masters keep a record of. A further one displaces the oldest.
pub const AUDIT_RECORDS_MAX: u64 = 250_000;
/// An access key with its name and its grants, as it is stored. A page of keys ends when it has as many bytes.
pub const ACCESS_KEY_MAX_BYTES: usize = 1 << 20;
/// Join tokens that are neither used nor expired.
pub const JOIN_TOKENS_MAX: usize = 1000;
/// Secrets that one command seals under another key.
pub const RESEALED_MAX: usize = 500;
/// The previous cluster key is kept until everything made with it has expired: open tickets live the longest.
pub const KEY_OVERLAP_MS: u64 = OPEN_TICKET_TTL_MS;
/// How long nodes have to store a new cluster key before it can be rotated again.
pub const KEY_SETTLE_MS: u64 = 60_000;
/// How often a node asks whether its key is being replaced.
pub const NODE_KEYS_PAUSE_MS: u64 = 5_000;
/// Names, zones, labels, reasons and ids that a command brings along.
pub const TEXT_MAX_BYTES: usize = 255;

/// Bytes of all commands in one log entry. The first command of an entry may be larger, up to [`FRAME_MAX_BYTES`].
pub const ENTRY_MAX_BYTES: usize = 1 << 20;
/// Commands in one log entry.
pub const ENTRY_COMMANDS_MAX: usize = 4096;
/// Commands that wait to be proposed; more are answered `Overloaded`.
pub const PROPOSALS_QUEUED_MAX: usize = 8192;
/// Rows that one release entry touches.
pub const RELEASE_ROWS_MAX: usize = 4096;
/// Largest frame between nodes.
pub const FRAME_MAX_BYTES: usize = 8 << 20;
/// The same from an unauthenticated client: its requests only name keys of files.
pub const ANONYMOUS_FRAME_MAX_BYTES: usize = 64 << 10;
/// A framed connection of such a client is closed after being idle for this long, or twice as long at most; any other
/// when a partly received frame stalls for as long.
pub const FRAME_IDLE_MS: u64 = 30_000;
/// Requests in flight on one framed connection.
pub const FRAME_REQUESTS_MAX: usize = 1024;

/// How far a master's clock may be from what most masters have.
pub const CLOCKS_APART_MAX_MS: u64 = 5 * 60_000;

/// Days that a single master may have been off before its clock is distrusted.
pub const CLOCK_JUMP_MAX_DAYS: u64 = 180;

/// Life of a session without a renewal. Until the session of a client that died has ended, nothing that was written after its windows were opened is
/// collected or moved away.
pub const SESSION_TTL_MS: u64 = 2 * 60_000;
/// Longest life that a client can ask for. Masters of all releases apply it to the same commands, so it can never change.
pub const SESSION_TTL_MAX_MS: u64 = 5 * 60_000;
/// How often a session is renewed.
pub const SESSION_RENEW_MS: u64 = 30_000;
/// Sessions of a cluster.
pub const SESSIONS_MAX: u64 = 100_000;
/// Windows that one session may have open.
pub const WINDOWS_MAX: usize = 1024;
/// Answers kept for one session: a command's number must be less than this above the lowest unanswered one.
pub const SESSION_UNANSWERED_MAX: u64 = 4096;
/// Life of an upload window.
pub const WINDOW_MAX_MS: u64 = 60 * 60_000;
/// Age at which a session replaces its standing window, or closes it if unused: removal waits for all windows opened before.
pub const WINDOW_REPLACE_MS: u64 = 60_000;
/// Chunks written under one window before it is replaced.
pub const WINDOW_CHUNKS_MAX: u64 = 4096;
/// Bytes that may be written to one node under one window.
pub const WINDOW_LIMIT_BYTES: u64 = 64 << 30;
/// How long an opened file stays readable.
pub const OPEN_TICKET_TTL_MS: u64 = 24 * 60 * 60_000;
/// Entries in a page of a manifest.
pub const PAGE_ENTRIES_MAX: usize = 256;
/// Nodes named for a chunk in a page; more are named when asked for.
pub const PAGE_NODES_MAX: usize = 4;
/// A request that waits longer than this for a leader fails with a no-leader error.
pub const BARRIER_TIMEOUT_MS: u64 = 5_000;
/// Life of a read token.
pub const READ_TOKEN_TTL_MS: u64 = 60 * 60_000;
/// How long the references of a version that left its last place are kept.
pub const READ_GRACE_MS: u64 = 60 * 60_000;
/// How far the history of a bucket goes back unless it is set otherwise.
pub const HISTORY_MS: u64 = 7 * 24 * 60 * 60_000;
/// How much of it is kept however full the disks are, by default.
pub const HISTORY_FLOOR_MS: u64 = 24 * 60 * 60_000;
/// Default target for free disk space, in percent: below it, history is dropped to free space.
pub const FREE_PERCENT: u8 = 20;
/// How long references of dropped history are kept: it stopped being current long ago, so only history reads can use it.
pub const GIVEN_UP_GRACE_MS: u64 = 5 * 60_000;
/// Changes whose size is summed in one pass, to see how much history to drop.
pub const GIVEN_UP_LOOKS_MAX: usize = 65_536;
/// How far history can go back.
pub const HISTORY_MAX_MS: u64 = 366 * 24 * 60 * 60_000;
/// Replaced and removed files that the history of a bucket keeps; with more of them it does not go back as far.
pub const HISTORY_FILES_MAX: u64 = 10_000_000;
/// The same for the inline objects among them, which the masters store.
pub const HISTORY_INLINE_MAX_BYTES: u64 = 4 << 30;
/// Snapshots of a bucket.
pub const SNAPSHOTS_MAX: usize = 1000;
/// Forks of a snapshot.
pub const FORKS_MAX: usize = 100;
/// Ancestor buckets in which a key of a fork may have to be looked up.
pub const FORK_DEPTH_MAX: usize = 8;
/// Keys that one page of a point-in-time listing scans: most may be newer than that.
pub const LIST_AT_LOOKS_MAX: usize = 10_000;
/// Stamps that are held at a time: backups whose files keep their bytes.
pub const HOLDS_MAX: usize = 100;
/// Longest single hold on a stamp.
pub const HOLD_MAX_MS: u64 = 366 * 24 * 60 * 60_000;
/// How long a started backup holds its stamp automatically. The holder of the full backup then sets the duration.
pub const BACKUP_BEGUN_HOLD_MS: u64 = 6 * 60 * 60_000;
/// How long a finished multipart upload answers a repeated Complete or Abort.
pub const UPLOAD_RESULT_MS: u64 = 24 * 60 * 60_000;
/// How long a staged upload stays without being appended to.
pub const STAGED_UPLOAD_MS: u64 = 24 * 60 * 60_000;
/// How long a gateway takes rules and settings of a bucket that many requests need to be as they were.
pub const REMEMBERED_MS: u64 = 1_000;
/// Life of an upload that is appended to.
pub const APPENDED_UPLOAD_MS: u64 = 7 * 24 * 60 * 60_000;
/// How far a client's clock may be off when it signs a request, as S3.
pub const CLOCK_SKEW_MS: u64 = 15 * 60_000;
/// Life of a join token.
pub const JOIN_TOKEN_TTL_MS: u64 = 24 * 60 * 60_000;

/// Earlier epochs that stay readable while their moves are unfinished; further changes queue.
pub const EPOCHS_KEPT_MAX: usize = 8;
/// Highest replica count of a bucket.
pub const REPLICAS_MAX: u8 = 9;
/// Replica count that a cluster rises to automatically.
pub const REPLICAS_DEFAULT: u8 = 3;
/// Data fragments of a stripe.
pub const DATA_FRAGMENTS_MAX: u8 = 12;
/// Parity fragments of a stripe.
pub const PARITY_FRAGMENTS_MAX: u8 = 4;
/// A chunk whose fragments would be shorter than this, in bytes, is stored as copies: each fragment costs a seek and a head.
pub const FRAGMENT_MIN_BYTES: u32 = 32 << 10;
/// Stripes of one chunk, with those that wait for their release.
pub const STRIPES_MAX: usize = 16;
/// Codes that have stripes or are written, at one time. Each has a placement table, and all of those go into one frame.
pub const CODES_MAX: usize = 8;
/// Chunks that one command converts.
pub const RECODED_MAX: usize = 32;
/// Masters that vote unless another number is set: the loss of one stops nothing.
pub const VOTERS_DEFAULT: u8 = 3;
/// Nodes in a ring, and nodes that are not removed.
pub const NODES_MAX: usize = 1024;
/// Bytes at which a page of a list with a row for each node ends.
pub const NODE_PAGE_BYTES: usize = 1 << 20;
/// Disks of a node.
pub const VOLUMES_MAX: usize = 256;

/// A framed call without an answer times out after this long, with an unknown outcome.
pub const CALL_TIMEOUT_MS: u64 = 10_000;
/// A chunk write or read without progress for this long is aborted on that replica.
pub const CHUNK_STALL_MS: u64 = 10_000;
/// Chunks or files that a client has on their way to or from one server. One that may open 1,024 files allows a peer 85 connections, and a
/// connection is free again only a moment after its request, so up to twice as many are made.
pub const CLIENT_TRANSFERS_MAX: usize = 40;
/// A framed connection that has received nothing for this long, while a call waits, is pinged.
pub const SILENCE_MS: u64 = 250;
/// A framed connection that is unresponsive for this long, while a call waits, is dropped and all its calls fail.
pub const SILENCE_MAX_MS: u64 = 3_000;
/// The same for calls to masters, of which another may lead by then.
pub const MASTER_SILENCE_MAX_MS: u64 = 800;
/// Connecting to a node.
pub const CONNECT_TIMEOUT_MS: u64 = 3_000;
/// Connecting to a master while others could be asked.
pub const MASTER_CONNECT_MS: u64 = 800;
/// An unresponsive master is neither called nor taken for the leader for this long: longer than the others need to
/// notice the same and to elect another.
pub const MASTER_SUSPECT_MS: u64 = 1_500;
/// Reading the head of an HTTP request, from its first byte on; of a new connection's first one, from the start.
pub const HEADER_TIMEOUT_MS: u64 = 10_000;
/// An idle connection is closed after this: later than proxies in front close theirs (60 s in nginx, 120 s in Caddy).
pub const IDLE_TIMEOUT_MS: u64 = 200_000;
/// A connection whose peer reads nothing of what is sent is closed after this.
pub const STALLED_SEND_MS: u64 = 60_000;
/// The same for a download by the holder of a key, who may read it into a pipe.
pub const PAUSED_SEND_MS: u64 = 10 * 60_000;
/// Memory of all chunk buffers of one client or gateway.
pub const BUFFER_BUDGET_BYTES: usize = 96 << 20;

/// A pack file of a chunkserver; smaller on small volumes, never below [`PACK_MIN_BYTES`].
pub const PACK_BYTES: u32 = 256 << 20;
/// Smallest pack: holds the largest chunk with all that surrounds it.
pub const PACK_MIN_BYTES: u32 = 5 << 20;
/// Share of a volume, in percent, that chunks never fill, so that removal and compaction work on a full disk. At least one pack. The masters'
/// backups may fill half of it.
pub const RESERVE_PERCENT: u64 = 5;
/// Bytes of packs that a start has to read again because the index did not cover them.
pub const INDEX_LAG_BYTES: u64 = 256 << 20;
/// Memory for an index's newest rows, per volume.
pub const INDEX_MEMTABLE_BYTES: usize = 4 << 20;
/// Changes to a volume that wait for its appender.
pub const APPEND_QUEUE_MAX: usize = 256;
/// Bytes of records that share one fdatasync. The first one may be larger.
pub const APPEND_GROUP_BYTES: usize = 16 << 20;
/// Pack files that a volume keeps open for reading.
pub const PACK_FILES_OPEN_MAX: usize = 128;
/// Chunks whose location and outboard a volume caches, so that further reads skip the lookup.
pub const LOCATIONS_CACHED_MAX: usize = 2048;
/// Quarantined records that a volume remembers having read, so that it does not read them for every request.
pub const QUARANTINED_KNOWN_MAX: usize = 8192;
/// Upload windows whose written bytes a chunkserver counts at a time.
pub const WINDOWS_COUNTED_MAX: usize = 1 << 16;
/// Memory of chunk bodies that are on their way into a chunkserver.
pub const INCOMING_BYTES_MAX: usize = 64 << 20;
/// How long a chunk body waits for that memory before it is refused.
pub const INCOMING_WAIT_MS: u64 = 5_000;
/// How long the first `bytes` of a chunk body may take to come in, in milliseconds.
pub const fn incoming_body_ms(bytes: usize) -> u64 {
    60_000 + slowest_transfer_ms(bytes)
}
/// The milliseconds that `bytes` of a chunk take on the slowest connection that a chunkserver serves: 16 KiB a second.
pub const fn slowest_transfer_ms(bytes: usize) -> u64 {
    bytes as u64 * 1_000 / (16 << 10)
}
/// Chunk bodies on their way out of a chunkserver, each of which holds a few pieces in memory.
pub const OUTGOING_MAX: usize = 512;
/// A piece of a chunk body on its way out.
pub const OUTGOING_PIECE_BYTES: u32 = 128 << 10;
/// Concurrent re-verifications on behalf of readers.
pub const REPORTED_CHECKS_MAX: usize = 4;
/// Replicas of a node that wait for one. Further reports are dropped, and left to the next reader or the scrub.
pub const REPORTS_WAITING_MAX: usize = 4096;
/// Chunks in one page of an inventory.
pub const INVENTORY_PAGE_MAX: usize = 1000;
/// Slots that a chunkserver compares with the masters at a time.
pub const COMPARED_SLOTS_MAX: u16 = 64;
/// The same for one that owns few of them, as in a large cluster. Masters of 0.2.0 refuse that.
pub const COMPARED_SPARSE_SLOTS_MAX: u16 = 1024;
/// Chunks in a question which of them nothing refers to, and released ones in its answer.
pub const UNREFERENCED_MAX: usize = 4096;
/// Chunks whose placement is asked for at a time.
pub const PLACEMENT_MAX: usize = 256;
/// Nodes that are asked for a replica before all others are.
pub const LIKELY_NODES_MAX: usize = 9;
/// Chunks that a chunkserver fetches from others at the same time. Repair fetches so many for each disk, up to a bound.
pub const FETCHES_MAX: usize = 4;
/// Bytes that a chunkserver fetches in a second for each of its disks, so that its clients come first.
pub const FETCH_BYTES_PER_SECOND: u64 = 64 << 20;
/// Bytes that a chunkserver scrubs in a second on each of its disks.
pub const SCRUB_BYTES_PER_SECOND: u64 = 8 << 20;
/// Pause between two rounds of a chunkserver's upkeep when the last one found nothing to do.
pub const UPKEEP_PAUSE_MS: u64 = 60_000;
/// Pause when there is more to do.
pub const UPKEEP_RETRY_MS: u64 = 2_000;
/// Chunks that one pass of collection removes; the next pass continues.
pub const COLLECTED_MAX: usize = 100_000;
/// Share of a node's bytes, in percent, above which a pass of collection stops and asks (P7).
pub const COLLECT_FUSE_PERCENT: u64 = 10;
/// How long masters remember that a chunk was released. A node that was down for longer needs an operator's approval to remove many.
pub const RELEASED_KEPT_MS: u64 = 7 * 24 * 60 * 60_000;
/// Such chunks that are forgotten in one batch.
pub const RELEASED_FORGOTTEN_MAX: usize = 1000;
/// Earlier contents of files that one command removes permanently.
pub const PURGED_MAX: usize = 1000;
/// Lost chunks that a node names.
pub const LOST_NAMED_MAX: usize = 100;
/// Lost chunks that the masters track, to report which files are damaged.
pub const LOST_KNOWN_MAX: usize = 1_000;
/// Confirmations for others that a chunkserver verifies on disk concurrently.
pub const CONFIRMS_MAX: usize = 4;
/// Findings in one answer of an audit.
pub const FINDINGS_MAX: usize = 1000;
/// Misplaced rows that the leader looks at together.
pub const MISPLACED_PAGE_MAX: usize = 256;
/// A node without a heartbeat for this long counts as down.
pub const DOWN_AFTER_MS: u64 = 10_000;
/// The same for a node without disks, which reports to the masters every second.
pub const DISKLESS_DOWN_AFTER_MS: u64 = 5_000;
/// A node without a heartbeat for this long leaves the ring.
pub const DEAD_AFTER_MS: u64 = 10 * 60_000;
/// How often a chunkserver sends the masters a heartbeat.
pub const HEARTBEAT_MS: u64 = 2_000;
/// A node that no master has heard for so long may have missed writes.
pub const AWAY_AFTER_MS: u64 = 3 * HEARTBEAT_MS;
/// How long a browser stays signed in.
pub const SIGN_IN_MS: u64 = 12 * 3_600_000;
/// How long the ticket of `cairn console` can be exchanged for a sign-in.
pub const SIGN_IN_TICKET_MS: u64 = 120_000;
/// Sign-ins and tickets of one access key. A further one ends that which would expire first.
pub const SIGN_INS_MAX: usize = 100;
/// How long a share lasts at most: ten years.
pub const SHARE_MAX_MS: u64 = 3650 * 86_400_000;
/// Shares of one access key.
pub const SHARES_MAX: usize = 1000;
/// A cluster with an erasure code gets a newer stamp at least this often, also while nobody uses it.
pub const STAMP_AGE_MAX_MS: u64 = 60_000;
/// Names in one certificate of a node.
pub const CERTIFICATE_NAMES_MAX: usize = 32;
/// How long a certificate of the cluster's own authority is valid; a node gets a new one when a third of that is left.
pub const CERTIFICATE_TTL_MS: u64 = 365 * 24 * 3_600_000;

const _: () = assert!(CHUNK_MIN_BYTES < CHUNK_AVERAGE_BYTES && CHUNK_AVERAGE_BYTES < CHUNK_MAX_BYTES);
const _: () = assert!(CHUNK_AVERAGE_BYTES.is_power_of_two() && GROUP_BYTES.is_power_of_two());
const _: () = assert!(CHUNK_MAX_BYTES.is_multiple_of(GROUP_BYTES) && CHUNK_FIXED_BYTES <= CHUNK_MAX_BYTES);
const _: () = assert!(INLINE_MAX_BYTES < ENTRY_MAX_BYTES as u64 && ENTRY_MAX_BYTES < FRAME_MAX_BYTES);
// Every key may be of the longest, and have a condition.
const _: () =
    assert!(CHANGES_MAX * (2 * KEY_MAX_BYTES + 512) < CHANGES_MAX_BYTES && CHANGES_MAX_BYTES < FRAME_MAX_BYTES);
const _: () = assert!(SESSION_RENEW_MS * 3 < SESSION_TTL_MS && WINDOW_REPLACE_MS * 2 < WINDOW_MAX_MS);
const _: () = assert!(SEGMENT_ENTRIES as u64 <= WINDOW_CHUNKS_MAX && SEGMENT_ENTRIES <= RELEASE_ROWS_MAX);
const _: () = assert!(BUFFER_BUDGET_BYTES >= 8 * CHUNK_MAX_BYTES as usize);
const _: () = assert!(PACK_MIN_BYTES > CHUNK_MAX_BYTES + 64 * 1024 && PACK_BYTES > PACK_MIN_BYTES);
const _: () = assert!(INCOMING_BYTES_MAX >= 4 * CHUNK_MAX_BYTES as usize);
const _: () = assert!(OUTGOING_PIECE_BYTES.is_multiple_of(GROUP_BYTES));
const _: () = assert!(SILENCE_MS < MASTER_SILENCE_MAX_MS && MASTER_SILENCE_MAX_MS < SILENCE_MAX_MS);
const _: () = assert!(SILENCE_MAX_MS < CALL_TIMEOUT_MS && MASTER_SILENCE_MAX_MS < MASTER_ANSWER_MS);
/// How long one master may take to answer. Longer than a group needs for an election: a master that leads no more, or is
/// stopped, should not hold a call for as long as a connection may stay silent. The time behind earlier calls that are being answered does not count.
pub const MASTER_ANSWER_MS: u64 = 4_000;

/// Pause between two reports of a node to the leader.
pub const REPORT_MS: u64 = 2_000;
/// How long a page of damaged files may take: it may ask every node for every fragment of a stripe, and wait for some that hang.
pub const DAMAGE_ANSWER_MS: u64 = 30_000;
/// How long a page of an audit may take.
pub const AUDIT_ANSWER_MS: u64 = 10 * 60_000;
/// The same for the first page, which recomputes counters from all rows.
pub const AUDIT_RECOUNT_MS: u64 = 6 * 60 * 60_000;
/// Time after which one batch of an audit ends, so that the caller sees progress.
pub const AUDIT_STRETCH_MS: u64 = 2_000;
/// How long an audit waits for a node to report what it holds, or to verify a replica.
pub const AUDIT_WAIT_MS: u64 = 5_000;
