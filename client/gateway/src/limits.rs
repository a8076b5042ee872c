//! All limits of the two APIs in one place. Sizes are in bytes, times in milliseconds.
//!
//! What an unauthenticated client can make a gateway hold: a request head (bounded by the listener), one request out of
//! [`REQUESTS_MAX`], a body for as long as it arrives at the pace below, and the chunk buffers of the client's budget.

/// Requests that are served at a time, both APIs together; more are answered 503 with `Retry-After`.
pub const REQUESTS_MAX: usize = 1024;
/// Seconds after which a refused client should try again.
pub const RETRY_AFTER_S: u32 = 1;
/// Path and query of a request.
pub const URI_MAX_BYTES: usize = 8 << 10;

/// Concurrent appends to resumable uploads: they continue when their connection is gone.
pub const APPENDS_MAX: usize = 256;
pub use cairn_common::limits::REMEMBERED_MS;
/// Buckets of which that is remembered; the rules of one may have 64 KiB.
pub const REMEMBERED_MAX: usize = 256;

/// How long an old store may take for an answer, and for each piece of its body.
pub const OLD_STORE_PATIENCE_MS: u64 = 10_000;
/// Requests to one old store at a time; more wait.
pub const OLD_STORE_REQUESTS_MAX: usize = 128;
/// Objects that are fetched from old stores at a time.
pub const OLD_STORE_FETCHES_MAX: usize = 16;
/// The same with those that wait for their turn; more are fetched when they are asked for again.
pub const OLD_STORE_WAITING_MAX: usize = 1_024;
/// Names that a gateway looks up or fetches for the masters at a time.
pub const OLD_STORE_ORDERS_MAX: usize = 256;
/// How long a request waits for what is fetched.
pub const OLD_STORE_WAIT_MS: u64 = 20_000;
/// Objects above this are answered from the old store while they are fetched.
pub const OLD_STORE_FIRST_BYTES: u64 = 8 << 20;
/// Pages that one listing looks through, if applications have removed everything in them.
pub const OLD_STORE_PAGES_MAX: usize = 20;

/// How long lines of the access log of a bucket wait for others, before they are stored together.
pub const LOG_DELAY_MS: u64 = 5_000;
/// Bytes of lines that are stored without waiting any longer.
pub const LOG_OBJECT_BYTES: usize = 1 << 20;
/// Bytes of lines of one bucket that wait, because it takes longer to store them; more are lost.
pub const LOG_SOURCE_BYTES_MAX: usize = 8 << 20;
/// The same of all buckets together. The buckets of one tenant get no more than is still free.
pub const LOG_BYTES_MAX: usize = 32 << 20;
/// Pause before a log that was not taken is tried again, the first time; it doubles up to [`LOG_RETRY_MAX_MS`].
pub const LOG_RETRY_MS: u64 = 500;
/// See [`LOG_RETRY_MS`].
pub const LOG_RETRY_MAX_MS: u64 = 30_000;
/// How long a gateway keeps storing lines at shutdown.
pub const LOG_FINISH_MS: u64 = 5_000;
/// Buckets of which it is remembered whether they have a log.
pub const LOGGED_REMEMBERED_MAX: usize = 4096;

/// XML body of an operation on a list: 10,000 parts, or 1,000 keys of 1,024 bytes, each character escaped.
pub const XML_LIST_MAX_BYTES: usize = 8 << 20;
/// Opening and closing tags in it: 10,000 parts, each with its number, its ETag and every checksum.
pub const XML_LIST_TAGS_MAX: usize = 170_000;
/// Any other XML body.
pub const XML_MAX_BYTES: usize = 1 << 20;
/// By how much a document may grow when what stands in its CDATA is written as text: 16,384 characters that must be escaped, next to others.
pub const CDATA_GROWTH_MAX_BYTES: u64 = 64 << 10;
/// XML bodies above this, or of unknown length, are read only [`LARGE_XML_MAX`] at a time.
pub const LARGE_XML_BYTES: u64 = 256 << 10;
/// Large XML bodies that are held in memory at a time.
pub const LARGE_XML_MAX: usize = 8;
/// An XML or JSON answer above this counts as a running request until it is sent, not only until the connection has taken it.
pub const SMALL_ANSWER_BYTES: u64 = 64 << 10;
/// One above this is large: a page of 1,000 long keys has up to 4 MiB.
pub const LARGE_ANSWER_BYTES: u64 = 512 << 10;
/// Large answers to GET that are on their way at a time; more become 503.
pub const LARGE_ANSWERS_MAX: usize = 64;
/// Body of a request to IAM or STS: a policy and 50 tags, each byte percent-encoded.
pub const QUERY_FORM_MAX_BYTES: usize = 128 << 10;
/// JSON body of the native API.
pub const JSON_MAX_BYTES: usize = 64 << 10;
/// The same of changes that are made together: 1,000 with two keys of 1,024 bytes, many of them escaped.
pub const CHANGES_JSON_MAX_BYTES: usize = 8 << 20;
/// JSON bodies above [`JSON_MAX_BYTES`], or of unknown length, that are held in memory at a time.
pub const LONG_JSON_MAX: usize = 8;

/// A body of which nothing arrives for this long is aborted.
pub const BODY_STALL_MS: u64 = 30_000;
/// A body is aborted when its client was waited for this long, all pauses together, for fewer than
/// [`BODY_PACE_BYTES`]. Time in which the gateway itself was busy does not count.
pub const BODY_PACE_MS: u64 = 60_000;
/// See [`BODY_PACE_MS`]: 1 KiB a second.
pub const BODY_PACE_BYTES: u64 = 60 << 10;

/// How long the holder of a key may pause an upload to the native API, each time: its source may be a pipe.
pub const KEYED_BODY_STALL_MS: u64 = 10 * 60_000;
/// Uploads that may be slower than strangers' at a time. Each holds a chunk's memory of the client's budget meanwhile.
pub const PAUSED_BODIES_MAX: usize = 24;
/// Chunks that arrive at the relay at a time; more wait. They count against the client's budget only when they are whole.
pub const RELAYED_CHUNKS_MAX: usize = 32;
/// Chunks that the relay asks for without their bytes at a time; more wait. Each is read and verified by its nodes.
pub const RELAYED_TOUCHES_MAX: usize = 32;

/// What is read and thrown away of a body whose request was refused, so that its client sees the answer and not a reset.
pub const DRAIN_MAX_BYTES: u64 = 8 << 20;
/// How long that continues.
pub const DRAIN_MS: u64 = 5_000;
/// The same two for the native API, where wget and urllib send a whole file before they read the challenge.
pub const CHALLENGE_DRAIN_MAX_BYTES: u64 = 5 << 30;
/// See [`CHALLENGE_DRAIN_MAX_BYTES`]; as in nginx.
pub const CHALLENGE_DRAIN_MS: u64 = 30_000;
/// Bodies that are thrown away at a time; more are cut off.
pub const DRAINS_MAX: usize = 64;

/// Head of a chunk of an `aws-chunked` body: 16 hex digits and a signature are 101.
pub const CHUNK_HEAD_MAX_BYTES: usize = 256;
/// Trailers of an `aws-chunked` body, together.
pub const TRAILERS_MAX_BYTES: usize = 4 << 10;
/// Smallest signed chunk but for the last, as S3: each costs a signature.
pub const SIGNED_CHUNK_MIN_BYTES: u64 = 8 << 10;
/// Pieces of a body below this are copied together up to [`PIECE_BYTES`]: a handle for each byte would take 32.
pub const SMALL_PIECE_BYTES: usize = 4 << 10;
/// See [`SMALL_PIECE_BYTES`].
pub const PIECE_BYTES: usize = 64 << 10;

/// What stands before the file in a form, together with what separates it; S3 takes 20 KB.
pub const FORM_FIELDS_MAX_BYTES: usize = 32 << 10;
/// Fields before the file in a form.
pub const FORM_FIELDS_MAX: usize = 100;
/// Conditions of a form's policy.
pub const FORM_CONDITIONS_MAX: usize = 200;

/// Files in a ZIP archive of a folder. Their names stay in memory, three times, until its directory is sent.
pub const ARCHIVE_FILES_MAX: usize = 100_000;
/// Their keys together.
pub const ARCHIVE_NAMES_MAX_BYTES: usize = 16 << 20;
/// Archives that are sent at a time; more are answered 503.
pub const ARCHIVES_MAX: usize = 16;

/// The body of a call of MinIO's administration API.
pub const MINIO_BODY_MAX_BYTES: usize = 64 << 10;
/// Its payloads that are encrypted or decrypted at a time. Each takes 64 MiB.
pub const MINIO_CIPHERS_MAX: usize = 2;
/// Entries of one of its lists.
pub const MINIO_LIST_MAX: usize = 10_000;
/// The texts in its list of policies together.
pub const MINIO_TEXTS_MAX_BYTES: usize = 8 << 20;

/// How long an identity provider may take for one answer.
pub const PROVIDER_PATIENCE_MS: u64 = 10_000;
/// Characters of a token's or a provider's text that an error repeats.
pub const QUOTED_MAX_CHARS: usize = 255;
/// A token of an issuer: a thousand groups fit.
pub const TOKEN_MAX_BYTES: usize = 64 << 10;
/// Its subject, as in OpenID Connect.
pub const SUBJECT_MAX_BYTES: usize = 255;
/// By how many seconds an issuer's clock may differ.
pub const TOKEN_SKEW_S: u32 = 60;
/// Issuers whose keys are cached.
pub const ISSUERS_MAX: usize = 1024;
/// Signing keys of an issuer; further ones are ignored.
pub const ISSUER_KEYS_MAX: usize = 100;
/// An answer of an issuer.
pub const ISSUER_ANSWER_MAX_BYTES: usize = 512 << 10;
/// How long an issuer's keys are used without asking again.
pub const ISSUER_FRESH_MS: u64 = 5 * 60_000;
/// The same while it does not answer.
pub const ISSUER_STALE_MS: u64 = 24 * 3_600_000;
/// Pause between two fetches of an issuer's keys.
pub const ISSUER_PAUSE_MS: u64 = 2_000;
/// How long a person may take at an issuer.
pub const CODE_FLOW_MS: u64 = 10 * 60_000;
/// Finished sign-ins at issuers that are remembered.
pub const SPENT_FLOWS_MAX: usize = 10_000;
/// The place in the console that a sign-in returns to; it travels in a cookie.
pub const RETURN_MAX_BYTES: usize = 2 << 10;
/// Life of the key that `cairn login` gets through a provider, in seconds.
pub const LOGIN_KEY_S: u32 = 12 * 3600;

/// How often something may happen.
#[derive(Clone, Copy, Debug)]
pub struct Rate {
    /// So many times at once.
    pub burst: u32,
    /// Then once in this time.
    pub interval_ms: u64,
}

/// Wrong passwords for one name.
pub const GUESSES_BY_NAME: Rate = Rate { burst: 5, interval_ms: 60_000 };
/// Wrong passwords from one address, which may be that of an office.
pub const GUESSES_BY_ADDRESS: Rate = Rate { burst: 50, interval_ms: 5_000 };
/// A wrong name or password is answered no sooner.
pub const WRONG_PASSWORD_MS: u64 = 500;
/// The name that goes with a password.
pub const LOGIN_NAME_MAX_BYTES: usize = 256;
/// Passwords that are checked at a time.
pub const DIRECTORY_CONNECTIONS_MAX: usize = 64;
/// Entries that one search of a directory returns, and groups of one person.
pub const DIRECTORY_ENTRIES_MAX: u16 = 2_000;
/// Groups whose own groups are asked for in one search.
pub const GROUPS_PER_SEARCH: usize = 50;
/// From the start of one check of a directory's users to the next.
pub const DIRECTORY_CHECK_MS: u64 = 5 * 60_000;
/// From the start of a gateway to the first.
pub const DIRECTORY_FIRST_CHECK_MS: u64 = 2_000;
/// Pause between two looks for providers that are new or changed.
pub const PROBE_POLL_MS: u64 = 5_000;
/// From one probe of a provider to the next.
pub const PROBE_PAUSE_MS: u64 = 60_000;
/// Providers that are probed at a time.
pub const PROBES_AT_ONCE: usize = 16;
/// Users that a check reads from the masters at a time.
pub const SUBJECTS_PER_PAGE: u32 = 500;

/// How long a credential that was found is taken to be as it was.
pub const CREDENTIAL_AGE_MS: u64 = 1_000;
/// Credentials that are remembered.
pub const CREDENTIALS_MAX: usize = 1024;
/// Longest validity of a presigned URL, in seconds, as S3.
pub const PRESIGN_MAX_S: u32 = 7 * 24 * 60 * 60;

const _: () = assert!(LOG_OBJECT_BYTES * 4 <= LOG_SOURCE_BYTES_MAX && LOG_SOURCE_BYTES_MAX * 4 <= LOG_BYTES_MAX);
const _: () = assert!(SMALL_PIECE_BYTES * 2 <= PIECE_BYTES);
const _: () = assert!(XML_MAX_BYTES <= XML_LIST_MAX_BYTES && LARGE_XML_BYTES < XML_MAX_BYTES as u64);
const _: () = assert!(BODY_STALL_MS <= BODY_PACE_MS);
