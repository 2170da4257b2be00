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

    /// <summary>Only renews the lease, which the operations above also do.</summary>
    Renew = 3,

    /// <summary>Sent by another server when a whole lease has passed since the given renewal of the session.</summary>
    Expire = 4,
}

/// <summary>A command of the lock table. All commands are idempotent.</summary>
/// <param name="Verb">The operation.</param>
/// <param name="Session">The random id of the process that the command concerns.</param>
/// <param name="RenewedAt">When that process sent the command, by its own monotonic clock. Other nodes treat it only as an increasing number.</param>
/// <param name="Lease">How long the session lasts without a renewal.</param>
/// <param name="Request">The request number, unique within the session.</param>
/// <param name="Name">The name of the lock.</param>
[GenerateShape]
[StructLayout(LayoutKind.Auto)]
internal readonly partial record struct LockCommand(
    LockVerb Verb, ulong Session, TimeSpan RenewedAt, TimeSpan Lease = default, ulong Request = 0, string Name = "");
