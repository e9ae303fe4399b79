//! Waits for the engine's answers to the requests of a set.

/// Returns the answers in their order. Their requests must all have been sent, since each future is
/// polled only once the later ones are ready.
///
/// The engine usually answers in the order of the requests. So waiting for the last answer first
/// wakes the caller once, where a join would wake it for each. Such a wake-up costs more than the
/// request, above all in an event loop of Node.js or Python.
pub(super) async fn all_answers<F: Future>(pending: Vec<F>) -> Vec<F::Output> {
    let mut answers = Vec::with_capacity(pending.len());
    for answer in pending.into_iter().rev() {
        answers.push(answer.await);
    }
    answers.reverse();
    answers
}
