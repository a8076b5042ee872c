//! The gateway on real sockets, before a real master and chunkserver in this process: what clients see, byte for byte.

// Helpers of tests are tests: what fails in them fails the test.
#![allow(clippy::unwrap_used)]

mod abandoned;
mod acl_ways;
mod acls;
mod authorisation;
mod bounds;
mod bucket_logs;
mod commit;
mod console;
mod encryption;
mod folders;
mod forms;
mod hostile;
mod identities;
mod inline_budget;
mod limits;
mod links;
mod long_uploads;
mod metadata;
mod native;
mod old_store;
mod purge;
mod readers;
mod s3_answers;
mod s3_bodies;
mod s3_conditions;
mod s3_documents;
mod s3_multipart;
mod s3_objects;
mod s3_operations;
mod s3_put_headers;
mod s3_requests;
mod s3_routes;
mod settings;
mod shares;
mod sign_in;
mod signature_v2;
mod stalled_uploads;
mod support;
mod uploads;
mod website;
