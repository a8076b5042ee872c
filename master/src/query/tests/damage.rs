//! The search for the files of certain chunks.

use crate::query::{Shown, Suspects, Unreported, suspect_files};
use crate::state::tests::{World, address, name};
use cairn_common::bucket::BucketChange;
use cairn_common::version::Versioning;
use cairn_common::wire::command::Command;
use cairn_common::wire::damage::{FindDamage, KeptAs};

/// All pages: what keeps each version, its key, and the number of its suspect chunks.
fn found(world: &World, mut request: FindDamage, shown: Shown, suspects: &Suspects) -> Vec<(KeptAs, String, usize)> {
    let mut found = Vec::new();
    loop {
        let page = suspect_files(world.view(), &request, shown, suspects, 1000).unwrap();
        assert!(page.files.len() <= request.limit as usize);
        found.extend(page.files.iter().map(|(file, chunks)| (file.kept, file.path.to_string(), chunks.len())));
        request.from = page.next;
        if request.from.is_none() {
            return found;
        }
    }
}

fn all() -> Suspects {
    Suspects { unreported: Unreported::All, ..Suspects::default() }
}

fn everywhere(limit: u32) -> FindDamage {
    FindDamage { limit, ..FindDamage::default() }
}

#[test]
fn every_version_with_a_suspect_chunk_is_found_once_whatever_the_size_of_pages() {
    let mut world = World::new();
    world.set_history("one", 60_000);
    world.put_chunks("deleted", &[1]);
    world.delete("deleted").unwrap();
    world.set_history("one", 120_000);
    let change = BucketChange { versioning: Some(Versioning::Enabled), ..BucketChange::default() };
    world.run(Command::SetBucket { name: name("one"), change }).unwrap();
    for chunks in [&[1, 2][..], &[3], &[2, 4, 1]] {
        world.put_chunks("versions", chunks);
    }
    world.put_chunks("sound", &[5]);
    world.put_inline("small", b"small");
    let suspects = Suspects { reported: [address(1), address(4)].into(), ..Suspects::default() };
    let expected = [
        (KeptAs::Current, "one/versions".to_owned(), 2),
        (KeptAs::Noncurrent, "one/versions".to_owned(), 1),
        (KeptAs::History, "one/deleted".to_owned(), 1),
        (KeptAs::History, "one/versions".to_owned(), 1),
    ];
    for limit in [1, 2, 1000] {
        assert_eq!(found(&world, everywhere(limit), Shown::All, &suspects), expected);
    }
}

#[test]
fn a_search_within_a_prefix_names_only_what_may_be_listed() {
    let mut world = World::new();
    for key in ["a", "a-secret", "a/b", "b"] {
        world.put_chunks(key, &[1]);
    }
    let request = FindDamage { within: Some((name("one"), "a".to_owned())), ..everywhere(1) };
    let keys = |shown| Vec::from_iter(found(&world, request.clone(), shown, &all()).into_iter().map(|it| it.1));
    assert_eq!(keys(Shown::All), ["one/a", "one/a-secret", "one/a/b"]);
    assert_eq!(keys(Shown::Below), ["one/a", "one/a/b"]);
}

#[test]
fn a_page_ends_inside_a_long_file() {
    let mut world = World::new();
    world.put_chunks("first", &Vec::from_iter(0..600));
    world.put_chunks("second", &Vec::from_iter(600..1200));
    let page = suspect_files(world.view(), &everywhere(1000), Shown::All, &all(), 1000).unwrap();
    assert!(page.ends_inside);
    let counts = Vec::from_iter(found(&world, everywhere(1000), Shown::All, &all()).into_iter().map(|it| it.2));
    assert_eq!(counts, [600, 400, 200]);
}
