//! The signals that end a command on Linux and macOS. They are put off while it abandons its uploads.

use cairn_common::seam::{Clock as _, SystemClock};
use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};
use std::ffi::c_int;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::Poll;
use std::time::Duration;
use tokio::signal::unix::{SignalKind, signal};

/// After this long SIGTERM and SIGHUP end a command that does not heed them, as at a full pipe.
const PATIENCE: Duration = Duration::from_secs(2);

/// The numbers of the signals that have come, or 0. The handlers set them, so they are known before the runtime wakes any task.
#[derive(Clone, Debug, Default)]
pub(crate) struct Signals {
    ctrl_c: Arc<AtomicUsize>,
    termination: Arc<AtomicUsize>,
}

impl Signals {
    /// Whether one has come that [`Signals::wait`] returns for.
    pub(crate) fn have_come(&self) -> bool {
        self.ctrl_c.load(Ordering::SeqCst) != 0 || self.is_terminated()
    }

    /// Whether that was SIGTERM or SIGHUP.
    pub(crate) fn is_terminated(&self) -> bool {
        self.termination.load(Ordering::SeqCst) != 0
    }

    /// Catches signals for good, and returns when one has come. SIGTERM and SIGHUP stay ignored if they are, as under `nohup`.
    pub(crate) async fn wait(&self, catches_ctrl_c: bool) {
        let terminations = terminations();
        let (signals, terminated) = (self.clone(), catch(&terminations, &self.termination));
        tokio::spawn(async move {
            terminated.await;
            SystemClock::new().sleep(PATIENCE).await;
            signals.pass_on();
        });
        tokio::select! {
            biased;
            () = catch(&terminations, &self.termination) => {}
            () = catch(if catches_ctrl_c { &[SIGINT] } else { &[] }, &self.ctrl_c) => {}
        }
    }

    /// After SIGTERM or SIGHUP: ends the process by that signal, as its parent expects.
    pub(crate) fn pass_on(&self) {
        let number = self.termination.load(Ordering::SeqCst) as c_int;
        if number == 0 {
            return;
        }
        // No such signal ends the first process of a container, and the library would abort it.
        if std::process::id() != 1 {
            let _ = signal_hook::low_level::emulate_default_handler(number);
        }
        std::process::exit(128 + number);
    }
}

/// Those of SIGTERM and SIGHUP that would end this process.
fn terminations() -> Vec<c_int> {
    let bit = |number: c_int| 1_u128 << (number - 1);
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let told = status.lines().find_map(|line| u128::from_str_radix(line.strip_prefix("SigIgn:")?.trim(), 16).ok());
    // Only Linux tells. Elsewhere, catching SIGHUP might undo a `nohup`.
    let ignored = told.unwrap_or(bit(SIGHUP));
    [SIGTERM, SIGHUP].into_iter().filter(|number| ignored & bit(*number) == 0).collect()
}

/// Has each of these signals store its number in `came`. The future returns when one has.
fn catch(numbers: &[c_int], came: &Arc<AtomicUsize>) -> impl Future<Output = ()> + use<> {
    let listen = |&number: &c_int| {
        // Handlers run in the order in which they were added, so the number is there when the stream wakes its task.
        signal_hook::flag::register_usize(number, Arc::clone(came), number as usize).ok()?;
        signal(SignalKind::from_raw(number)).ok()
    };
    let (mut streams, came) = (Vec::from_iter(numbers.iter().filter_map(listen)), Arc::clone(came));
    std::future::poll_fn(move |context| {
        let is_woken = streams.iter_mut().any(|stream| stream.poll_recv(context).is_ready());
        if is_woken || came.load(Ordering::SeqCst) != 0 { Poll::Ready(()) } else { Poll::Pending }
    })
}
