//! Sets the linker flags for a Node.js addon. The flag `nodelete` keeps the addon loaded after the
//! last worker has ended, since the exit handler and the engines' threads still need its code.

fn main() {
    napi_build::setup();
}
