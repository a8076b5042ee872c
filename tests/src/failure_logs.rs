//! The servers' logs of a test that fails, printed after its error: whoever shortens a report keeps its beginning.
//!
//! A suite returns its error, so its cluster is gone by the time that the test panics.

use std::cell::RefCell;
use std::sync::Once;

thread_local! {
    /// Logs that wait for the panic of this thread's test.
    static HELD: RefCell<String> = const { RefCell::new(String::new()) };
}

/// Prints `logs` now if this thread has panicked, and else when it does.
pub(crate) fn print_after_error(logs: &str) {
    static HOOK: Once = Once::new();
    if std::thread::panicking() {
        return print!("{logs}");
    }
    HOOK.call_once(|| {
        let print_error = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |panic| {
            print_error(panic);
            print!("{}", HELD.try_with(RefCell::take).unwrap_or_default());
        }));
    });
    HELD.with_borrow_mut(|held| held.push_str(logs));
}
