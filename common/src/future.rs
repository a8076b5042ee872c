//! Putting large futures on the heap.

use std::pin::Pin;

/// Like `Box::pin(make())`, which copies the future's whole size from the stack, though little of it is initialised before the first poll. For
/// futures of kilobytes on the path of every request.
#[inline]
pub fn boxed<F: Future>(make: impl FnOnce() -> F) -> Pin<Box<F>> {
    /// A call writes its result straight into the box. Inlined, it would go through the stack again.
    #[inline(never)]
    fn call<F>(make: impl FnOnce() -> F) -> F {
        make()
    }
    Box::into_pin(Box::write(Box::new_uninit(), call(make)))
}
