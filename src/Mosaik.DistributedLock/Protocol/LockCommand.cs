using System.Runtime.InteropServices;
using PolyType;

namespace Mosaik.DistributedLock.Protocol;

/// <summary>What a command does. The numbers travel.</summary>
internal enum LockVerb
{
    /// <summary>Takes a lock, or a place in its queue. Again: nothing more.</summary>
    Acquire = 0,

    /// <summary>Takes a lock if it is free.</summary>
    TryAcquire = 1,

    /// <summary>Gives up a lock, or the place in its queue.</summary>
    Release = 2,

    /// <summary>Only the sign of life that all of the above are.</summary>
    Renew = 3,

    /// <summary>Said by another server: the session has given no sign of life after this one for the whole of its lease.</summary>
    Expire = 4,
}

/// <summary>A command of the table of locks. Each can be repeated without harm.</summary>
/// <param name="Verb">What it does.</param>
/// <param name="Session">The process that it is about, drawn at random.</param>
/// <param name="Sign">When that process has sent it, by its own monotonic clock. To the others it is only a number that grows.</param>
/// <param name="Lease">How long that process may be silent.</param>
/// <param name="Request">Numbers the requests of a session.</param>
/// <param name="Name">The lock.</param>
[GenerateShape]
[StructLayout(LayoutKind.Auto)]
internal readonly partial record struct LockCommand(
    LockVerb Verb, ulong Session, TimeSpan Sign, TimeSpan Lease = default, ulong Request = 0, string Name = "");
