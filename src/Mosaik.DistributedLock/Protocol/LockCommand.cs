using System.Runtime.InteropServices;
using PolyType;

namespace Mosaik.DistributedLock.Protocol;

/// <summary>The operation of a <see cref="LockCommand"/>. The numeric values are part of the wire format.</summary>
internal enum LockVerb
{
    /// <summary>Acquires a lock or queues for it. A duplicate has no further effect.</summary>
    Acquire = 0,

    /// <summary>Acquires a lock only if it is free.</summary>
    TryAcquire = 1,

    /// <summary>Releases a lock or leaves its queue.</summary>
    Release = 2,

    /// <summary>Renews the session's lease and does nothing else. The three operations above also renew the lease.</summary>
    Renew = 3,

    /// <summary>
    /// Expires a session. Another server sends this command when a full lease duration has passed since the renewal given in the command.
    /// </summary>
    Expire = 4,
}

/// <summary>A command of the lock table. All commands are idempotent.</summary>
/// <param name="Verb">The operation.</param>
/// <param name="Session">The session id, a random number that identifies the process to which the command applies.</param>
/// <param name="RenewedAt">When that process sent the command, by its own monotonic clock. Other nodes treat it only as an increasing number.</param>
/// <param name="Lease">How long the session lasts without a renewal.</param>
/// <param name="Request">The request number, unique within the session.</param>
/// <param name="Name">The name of the lock.</param>
[GenerateShape]
[StructLayout(LayoutKind.Auto)]
internal readonly partial record struct LockCommand(
    LockVerb Verb, ulong Session, TimeSpan RenewedAt, TimeSpan Lease = default, ulong Request = 0, string Name = "");
