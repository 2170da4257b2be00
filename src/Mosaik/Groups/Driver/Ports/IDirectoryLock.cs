namespace Mosaik.Groups.Driver.Ports;

/// <summary>The file lock of one group in the machine directory. Only the group's event loop uses it, except for <see cref="Verify"/>.</summary>
internal interface IDirectoryLock
{
    /// <summary>Whether this member holds the lock of the group that it has joined.</summary>
    bool IsHeld { get; }

    /// <summary>Why the last attempt to take the lock has failed, as a clause for a message; otherwise null.</summary>
    string? Obstacle { get; }

    /// <summary>Tries once to take the lock, unless it is held.</summary>
    /// <exception cref="StorageException">The directory cannot be used.</exception>
    Task TryAcquireAsync();

    /// <summary>Starts an attempt to take the lock or, if it is held, a <see cref="Verify"/>. The loop is woken afterwards.</summary>
    void StartProbe();

    /// <summary>Collects the result of a probe.</summary>
    /// <exception cref="StorageException">The directory cannot be used, or was deleted while this member held it.</exception>
    void Advance();

    /// <summary>Checks that the directory at the group's path is still the one that this member has locked. Runs on a disk thread.</summary>
    /// <exception cref="IOException">The directory was deleted or replaced.</exception>
    void Verify();

    /// <summary>Logs where the data is, once for each node.</summary>
    void OnFirstWrite();

    /// <summary>Releases the lock as soon as the journal has finished its last write.</summary>
    void Release();
}
