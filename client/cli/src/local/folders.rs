//! Local directories, whose names must last as long as the files in them.

use crate::failure::{Exit, Failure};
use crate::{platform, spelling};
use std::io;
use std::path::Path;

/// Creates `root` and the directories of `relative` below it, following no symbolic link below it.
pub(crate) fn make_folders(root: &Path, relative: &Path) -> Result<(), Failure> {
    // This runs for each file, so most directories are there, and one look at each must do.
    if !root.as_os_str().is_empty() && !root.is_dir() {
        make_folder(root, true)?;
    }
    let mut at = root.to_owned();
    for component in relative.components() {
        at.push(component);
        if !(at.symlink_metadata().is_ok_and(|found| found.is_dir()) && spelling::is_own_name(&at)) {
            make_folder(&at, false)?;
        }
    }
    Ok(())
}

/// Has `create` make a directory and its parents. `Ok`: their names are durable.
pub(crate) fn create_durably<'a>(path: &'a Path, create: fn(&'a Path) -> io::Result<()>) -> io::Result<()> {
    let missing = Vec::from_iter(path.ancestors().take_while(|it| !it.as_os_str().is_empty() && !it.exists()));
    create(path)?;
    missing.into_iter().try_for_each(|made| platform::sync_folder(folder_of(made)))
}

fn make_folder(path: &Path, is_root: bool) -> Result<(), Failure> {
    let made = if is_root {
        create_durably(path, std::fs::create_dir_all)
    } else {
        spelling::create(path, || std::fs::create_dir(path))
    };
    match made {
        Ok(()) if is_root => return Ok(()),
        Ok(()) => {
            // Its name must last as long as what is fsynced inside it.
            let synced = platform::sync_folder(folder_of(path));
            return synced.map_err(|error| Failure::local(path, "create the directory", &error));
        }
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
        Err(error) => return Err(Failure::local(path, "create the directory", &error)),
    }
    let metadata = std::fs::symlink_metadata(path).map_err(|error| Failure::local(path, "look at it", &error))?;
    if metadata.is_dir() {
        return Ok(());
    }
    let what = if metadata.is_symlink() { "a symbolic link, which is not followed" } else { "not a directory" };
    Err(Failure::new(Exit::Conflict, format!("it is {what}")).at(path.display()).advise("move it out of the way"))
}

/// Removes a directory that contains only directories.
pub(super) fn remove_empty(folder: &Path) -> io::Result<()> {
    for entry in std::fs::read_dir(folder)? {
        let entry = entry?;
        if !entry.file_type()?.is_dir() {
            return Err(io::ErrorKind::DirectoryNotEmpty.into());
        }
        remove_empty(&entry.path())?;
    }
    std::fs::remove_dir(folder)
}

pub(super) fn folder_of(target: &Path) -> &Path {
    target.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."))
}
