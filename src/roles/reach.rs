//! Under which address others reach a process that listens everywhere (`0.0.0.0`, `[::]`).
//!
//! That address itself would point at whichever machine receives it. The kernel's tables list this machine's addresses, and which of them
//! is on the default route; nothing else is queried, and nothing is sent. If they do not show it, the operator has to.

use anyhow::bail;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

/// The address for others of a port that is bound to `bound`.
pub(super) fn address(bound: SocketAddr) -> anyhow::Result<SocketAddr> {
    if !bound.ip().is_unspecified() {
        return Ok(bound);
    }
    // What cannot be read says nothing.
    let read = |name: &str| std::fs::read_to_string(format!("/proc/net/{name}")).unwrap_or_default();
    let mut own: Vec<IpAddr> = own_v4(&read("fib_trie")).into_iter().map(IpAddr::V4).collect();
    let on_the_way = on_the_way(&read("route"), &own);
    if own.is_empty() && bound.is_ipv6() {
        own = own_v6(&read("if_inet6")).into_iter().map(IpAddr::V6).collect();
    }
    match (on_the_way, &own[..]) {
        (Some(address), _) | (None, &[address]) => Ok(SocketAddr::new(address, bound.port())),
        (None, several) => bail!(
            "--listen {bound} means every address of this machine, and others must be told one: give --advertise with the URL under which \
             they reach it, such as http://HOST:{}; its addresses are: {}",
            bound.port(),
            several.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
        ),
    }
}

/// Addresses of this machine but those of loopback, from `/proc/net/fib_trie`.
fn own_v4(trie: &str) -> Vec<Ipv4Addr> {
    let (mut own, mut last) = (Vec::new(), None);
    for line in trie.lines().map(str::trim) {
        if let Some(address) = line.strip_prefix("|-- ") {
            last = address.parse::<Ipv4Addr>().ok();
        } else if line == "/32 host LOCAL" {
            own.extend(last.filter(|address| !address.is_loopback() && !own.contains(address)));
        }
    }
    own
}

/// Addresses of this machine that are valid everywhere, from `/proc/net/if_inet6`.
fn own_v6(table: &str) -> Vec<Ipv6Addr> {
    let global = table.lines().filter(|line| line.split_whitespace().nth(3) == Some("00"));
    global.filter_map(|line| u128::from_str_radix(line.get(..32)?, 16).ok().map(Ipv6Addr::from)).collect()
}

/// The one of `own` in a network of the default route's interface, from `/proc/net/route`.
fn on_the_way(table: &str, own: &[IpAddr]) -> Option<IpAddr> {
    // The kernel prints numbers in host byte order.
    let number = |text: &str| u32::from_str_radix(text, 16).ok().map(|number| u32::from_be_bytes(number.to_ne_bytes()));
    let routes = table.lines().skip(1).filter_map(|line| {
        let fields: Vec<&str> = line.split_whitespace().collect();
        let (interface, mask) = (fields.first().copied()?, number(fields.get(7)?)?);
        Some((interface, number(fields.get(1)?)?, mask, fields.get(6)?.parse::<u32>().ok()?))
    });
    let routes: Vec<_> = routes.collect();
    let (way, ..) = routes.iter().filter(|(_, _, mask, _)| *mask == 0).min_by_key(|(.., metric)| *metric)?;
    own.iter().copied().find(|address| {
        let IpAddr::V4(address) = address else { return false };
        let is_in = |network: u32, mask: u32| mask != 0 && address.to_bits() & mask == network;
        routes.iter().any(|(interface, network, mask, _)| interface == way && is_in(*network, *mask))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const TRIE: &str = "Main:\n  +-- 0.0.0.0/0 3 0 5\n     |-- 127.0.0.1\n        /32 host LOCAL\n     |-- 172.17.0.1\n        /32 host LOCAL\n     \
                        |-- 192.0.2.0\n        /24 link UNICAST\n     |-- 192.0.2.2\n        /32 host LOCAL\nLocal:\n     |-- 192.0.2.2\n        \
                        /32 host LOCAL\n";
    const HEAD: &str = "Iface Destination Gateway Flags RefCnt Use Metric Mask MTU Window IRTT\n";

    #[test]
    fn of_several_addresses_that_on_the_way_to_others_is_taken() {
        let own = own_v4(TRIE);
        assert_eq!(own, [Ipv4Addr::new(172, 17, 0, 1), Ipv4Addr::new(192, 0, 2, 2)]);
        let own: Vec<IpAddr> = own.into_iter().map(IpAddr::V4).collect();
        let hex = |address: [u8; 4]| format!("{:08X}", u32::from_ne_bytes(address));
        let line =
            |interface: &str, network, mask| format!("{interface} {} 0 1 0 0 0 {} 0 0 0\n", hex(network), hex(mask));
        let networks =
            line("docker0", [172, 17, 0, 0], [255, 255, 0, 0]) + &line("eth0", [192, 0, 2, 0], [255, 255, 255, 0]);
        let table = format!("{HEAD}{networks}");
        assert_eq!(on_the_way(&table, &own), None, "no way leads everywhere");
        let table = table + &line("eth0", [0; 4], [0; 4]);
        assert_eq!(on_the_way(&table, &own), Some(own[1]));
    }

    #[test]
    fn an_address_that_was_given_is_that_for_others() {
        let bound = "127.0.0.1:7070".parse().unwrap();
        assert_eq!(address(bound).unwrap(), bound);
        let table =
            "fd000000000000000000000000000002 04 40 00 82 eth0\nfe8000000000000000fc00fffe000001 04 40 20 80 eth0\n";
        assert_eq!(own_v6(table), ["fd00::2".parse::<Ipv6Addr>().unwrap()]);
    }
}
