//! Groups of callers that ask for a lock again and again, and what each group achieves.

use std::{cell::RefCell, rc::Rc, time::Duration};

use tenure_world::{Client, Server, Speed, Task, World};

use super::{
    caller::{Board, Caller, Library},
    group::{Group, Tally},
};

/// The groups at the locks `k` and `l`. Each hold checks exclusion and its fencing token.
pub(super) struct Market<'a> {
    world: &'a World,
    url: String,
    board: Rc<Board>,
    /// Each with the index of its group.
    callers: RefCell<Vec<(usize, Task<()>)>>,
}

impl<'a> Market<'a> {
    pub(super) fn at(world: &'a World, url: &str) -> Self {
        Self { world, url: url.to_owned(), board: Rc::default(), callers: RefCell::default() }
    }

    /// Starts a group in new clients, and returns them.
    pub(super) fn add(&mut self, group: Group) -> Vec<Client> {
        let name = |nth| format!("client{}.{nth}", self.board.tallies.borrow().len());
        let clients: Vec<_> =
            (0..group.clients).map(|nth| self.world.client(&name(nth), &self.url)).collect();
        for client in &clients {
            self.world.finish(client.lock("k").inspect()).unwrap();
            for server in self.world.servers() {
                client.route_to(&server).delay(group.round_trip / 2);
            }
        }
        self.add_to(&clients, group);
        clients
    }

    /// Starts a group in clients that exist.
    pub(super) fn add_to(&mut self, clients: &[Client], group: Group) {
        let index = self.new_tally();
        for client in clients {
            for _ in 0..group.callers_each {
                let caller = self.new_caller(index, group);
                let library = Library::Tenure(tenure::Client::clone(client));
                self.callers.get_mut().push((index, client.start(caller.keep_calling(library))));
            }
        }
    }

    /// Starts a group that polls with `SET NX`.
    pub(super) fn add_polling(&mut self, server: &Server, group: Group) {
        let index = self.new_tally();
        for _ in 0..group.clients * group.callers_each {
            let caller = self.new_caller(index, group);
            let library = Library::Polling(server.clone());
            self.callers.get_mut().push((index, self.world.start(caller.keep_calling(library))));
        }
    }

    /// Sets the speed of the servers, also for the groups that poll.
    pub(super) fn set_speed(&self, speed: Speed) {
        self.board.speed.set(speed);
        for server in self.world.servers() {
            server.set_speed(speed);
        }
    }

    fn new_tally(&self) -> usize {
        let mut tallies = self.board.tallies.borrow_mut();
        tallies.push(Tally::default());
        tallies.len() - 1
    }

    fn new_caller(&self, tally: usize, group: Group) -> Caller {
        Caller::new(self.board.next_number(), group, tally, Rc::clone(&self.board))
    }

    /// Cancels all callers of the group with this index at once.
    pub(super) fn cancel(&self, index: usize) {
        let mut callers = self.callers.borrow_mut();
        for (_, caller) in callers.extract_if(.., |(group, _)| *group == index) {
            caller.cancel();
        }
    }

    /// Lets time pass, and returns what each group has achieved meanwhile.
    pub(super) fn measure(&self, span: Duration) -> Vec<Tally> {
        self.board.tallies.borrow_mut().fill(Tally::default());
        self.world.advance(span);
        self.board.tallies.borrow().clone()
    }

    /// Lets each caller finish its call, and returns the last measurement with those calls.
    pub(super) fn close(&self) -> Vec<Tally> {
        self.board.is_over.set(true);
        let callers = self.callers.borrow();
        self.world.until("all callers have left", || callers.iter().all(|it| it.1.is_finished()));
        self.board.tallies.borrow().clone()
    }
}
