//! Histories with a code that few seeds come to, each brought about on purpose. All rules hold in them as in any run.

use super::client::Client;
use super::layout::Layout;
use super::masters::FORM_GRACE_MS;
use super::{HEAL_MS, Plane, STEP_MS, simulate};
use cairn_common::chunk::ChunkAddress;
use cairn_common::ids::NodeId;
use cairn_common::membership::VolumeState;
use cairn_common::seam::{Random as _, must_fail_without};
use cairn_common::sim::SeededRandom;
use cairn_common::stripe::StripeId;
use cairn_common::wire::coding::SetCode;
use std::sync::Arc;

/// Four nodes with two disks each, and 4+2. Windows stay open to the end, so that nothing that was written leaves its node before.
fn without_spare_disks(random: &SeededRandom) -> Layout {
    let (settings, disk_bytes) = (vec!["4+2".parse().unwrap()], 64 << 20);
    Layout { settings, disk_bytes, window_ms: 1 << 30, ..Layout::with_replicas(random) }
}

impl Plane {
    /// Sets the code, and commits one file of all chunks.
    async fn store_all(self: &Arc<Plane>) -> Result<(), String> {
        self.set_code();
        let (client, window, mut chunks) = (Client::new(self, 0), self.masters.open_window(), Vec::new());
        for chunk in &self.chunks {
            chunks.push((chunk.clone(), client.store(chunk, window).await));
        }
        self.masters.commit(0, window, &chunks).map(drop).map_err(|refusal| refusal.to_string())
    }

    /// Whether a disk has two fragments of a stripe that both belong to its node.
    fn has_owned_pair(&self) -> bool {
        let (masters, machines) = (self.masters.lock(), self.machines.lock().unwrap());
        machines.values().any(|machine| {
            machine.disks.inventory.values().any(|held| {
                let owned = held.iter().filter(|fragment| masters.owners(fragment).contains(&machine.id));
                Vec::from_iter(owned.filter_map(StripeId::of)).windows(2).any(|pair| pair[0] == pair[1])
            })
        })
    }

    async fn wait(&self, ms: u64) -> Result<(), String> {
        for _ in 0..ms / STEP_MS {
            self.step().await?;
        }
        Ok(())
    }
}

/// C5: repair puts a fragment beside one that is to leave the node, and a later table lets both stay.
#[test]
fn fragments_that_came_to_share_a_disk_are_moved_apart() {
    let story = async |plane: Arc<Plane>| {
        plane.store_all().await?;
        while !plane.has_owned_pair() {
            assert!(plane.timeline.now_ms() < HEAL_MS, "no node has come to own two fragments on one disk");
            plane.masters.change_ring(plane.layout.rings[plane.random.below(plane.layout.rings.len() as u64) as usize]);
            if !plane.has_owned_pair() {
                plane.wait(4_000).await?;
            }
        }
        plane.come_to_rest().await
    };
    assert_eq!(simulate(0, without_spare_disks, story), Ok(()));
}

/// Where disks are too few, a fragment of each stripe has no owner. It stays where it is, and must not keep its node from taking its own.
#[test]
fn a_fragment_without_an_owner_does_not_block_its_disk() {
    let story = async |plane: Arc<Plane>| {
        plane.store_all().await?;
        let (volume, _) = plane.live_disks(NodeId(4))[0];
        plane.masters.lock().set_volumes(NodeId(4), &[volume], VolumeState::Draining);
        for ring in [&[1, 2, 4][..], &[1, 2, 3, 4], &[1, 3, 4], &[1, 2, 4]] {
            assert!(plane.masters.change_ring(ring));
            plane.wait(8_000).await?;
        }
        plane.wait(30_000).await?;
        let (masters, machines) = (plane.masters.lock(), plane.machines.lock().unwrap());
        assert!(masters.pieces().any(|piece| masters.owners(&piece).is_empty()), "all fragments have an owner");
        let is_away = |piece: &ChunkAddress| masters.owners(piece).iter().any(|node| !machines[node].holds(piece));
        Ok(masters.pieces().filter(is_away).count())
    };
    assert_eq!(simulate(0, without_spare_disks, story), Ok(0));
}

/// C6: node 1 is to give its fragments to node 4, which is down, and to take those of node 2. Node 2 must keep them so long.
#[test]
fn a_fragment_stays_while_its_owner_has_another_that_cannot_leave() {
    let story = async |plane: Arc<Plane>| {
        plane.store_all().await?;
        plane.masters.end_windows();
        plane.stop(NodeId(4));
        plane.machines.lock().unwrap().get_mut(&NodeId(4)).expect("one of ours").down_until = u64::MAX;
        assert!(plane.masters.change_ring(&[2, 3, 4]) && plane.masters.change_ring(&[1, 3, 4]));
        plane.wait(15_000).await?;
        let held = plane.machines.lock().unwrap()[&NodeId(1)].rows().len();
        assert!(held > plane.chunks.len(), "node 1 has got no second fragment of any stripe");
        plane.heal();
        plane.come_to_rest().await
    };
    let narrow =
        |random: &SeededRandom| Layout { settings: vec!["2+1".parse().unwrap()], ..without_spare_disks(random) };
    assert_eq!(simulate(0, narrow, story), Ok(()));
}

/// C7: with three of six disks away no stripe can be rebuilt, and the fragments that are left stay.
#[test]
fn stripes_are_whole_again_when_too_many_missing_disks_return() {
    let one_machine =
        |random: &SeededRandom| Layout { nodes: 1, disks: 6, rings: &[&[1]], copies: 1, ..without_spare_disks(random) };
    let story = async |plane: Arc<Plane>| {
        plane.store_all().await?;
        plane.masters.end_windows();
        plane.unplug(NodeId(1), 3);
        plane.wait(20_000).await?;
        assert!(plane.masters.has_heard_of_losses(), "the node has not tried to rebuild");
        plane.come_to_rest().await?;
        Ok(Client::new(&plane, 0).read(0).await)
    };
    assert_eq!(simulate(0, one_machine, story), Ok(true));
}

/// C3, C4: all chunks get another form while their first is being read, and nothing is left of that.
#[test]
fn a_conversion_keeps_the_old_form_for_its_readers_and_no_longer() {
    let story = async |plane: Arc<Plane>| {
        plane.store_all().await?;
        assert!(plane.masters.set_code(SetCode { setting: "2+1".parse().unwrap(), compresses: Some(true) }));
        tokio::spawn(Client::new(&plane, 0).convert_chunks());
        plane.wait(2 * FORM_GRACE_MS).await?;
        plane.heal();
        plane.come_to_rest().await?;
        let left = plane.masters.lock().to_convert();
        Ok((left, Client::new(&plane, 0).read(0).await))
    };
    let with_short_windows = |random: &SeededRandom| Layout { window_ms: 2_000, ..without_spare_disks(random) };
    assert_eq!(simulate(0, with_short_windows, story), Ok((Vec::new(), true)));
}

#[test]
fn a_form_that_is_released_under_its_readers_is_found() {
    must_fail_without("release-form-early", a_conversion_keeps_the_old_form_for_its_readers_and_no_longer);
}
