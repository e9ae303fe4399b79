//! Leaders and their observers.

use super::place::Place;

pub(super) fn leaders_follow_each_other_and_an_observer_follows_them(at: &Place) {
    let election = at.client().election(&at.key);
    let mut observer = at.client().election(&at.key).observe();
    assert_eq!(observer.next().unwrap(), None);
    // A value may be much longer than a label.
    let address = format!("10.0.0.5:8080/{}", "x".repeat(150));
    let first = election.campaign(&address).unwrap();
    at.all_catch_up(&election.candidate(&address));
    let leader = observer.next().unwrap().expect("it has a leader");
    assert_eq!(leader.value, address);
    assert_eq!(leader.fencing_token, first.fencing_token());
    assert!(at.inspect().has_leader);

    let value = "节点 2, 100%p1/2";
    let candidate = at.client().election(&at.key).candidate(value);
    assert!(candidate.try_acquire().unwrap().is_none());
    let second = at.acquire_after(&candidate, || first.release().unwrap());
    at.all_catch_up(&candidate);
    let successor = observer.next().unwrap().expect("it has a leader");
    assert_eq!(successor.value, value);
    assert_eq!(successor.fencing_token, second.fencing_token());
    assert!(successor.fencing_token > leader.fencing_token);
    second.release().unwrap();
    assert_eq!(observer.next().unwrap(), None);

    // The first term is lost, so the work begins again in another.
    let mut terms = vec![successor.fencing_token];
    let operator = at.client().lock(&at.key);
    let led = election.lead("again", |lease| {
        terms.push(lease.fencing_token());
        if terms.len() == 2 {
            at.all_catch_up(&election.candidate("again"));
            operator.force_release().unwrap();
        }
        lease.fencing_token()
    });
    assert_eq!(terms.last(), Some(&led.unwrap()));
    assert!(terms.len() == 3 && terms.is_sorted_by(|a, b| a < b), "{terms:?}");
    at.becomes_free();
    assert!(!at.inspect().has_leader);
    let _ordinary = operator.acquire().unwrap();
    at.all_catch_up(&operator);
    assert!(!at.inspect().has_leader);
}
