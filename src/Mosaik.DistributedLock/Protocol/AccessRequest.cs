using System.Globalization;
using System.Runtime.InteropServices;
using Mosaik.Primitives;

namespace Mosaik.DistributedLock.Protocol;

/// <summary>The kind of access requested. The character is part of the request's name in the lock table.</summary>
internal enum AccessKind
{
    Permit = 's', // one permit of a semaphore
    Read = 'r',
    Write = 'w',
}

/// <summary>A request for a semaphore or a reader-writer lock.</summary>
/// <remarks>
/// The replicated lock table supports only exclusive locks. An access request is therefore stored as an exclusive lock with a unique name.
/// The table grants that lock immediately, with an increasing fencing token. The tokens order the requests for a resource into a queue.
/// The replicas store, snapshot and expire the request like any other lock.
/// </remarks>
/// <param name="Kind">The kind of access.</param>
/// <param name="Resource">Identifies the semaphore or the reader-writer lock.</param>
/// <param name="MaxPermits">
/// The semaphore's maximum count, or 0 for other kinds. It is not replicated: each caller enforces its own value.
/// </param>
internal sealed record AccessRequest(AccessKind Kind, string Resource, int MaxPermits = 0)
{
    // A surrogate pair. An application's lock name cannot collide with it, because a name with surrogates is hashed before it is stored.
    private const string Prefix = "\U0001F3AB";
    private const int ResourceLength = 2 * UniqueId.Length; // a hash in hexadecimal

    /// <summary>A semaphore and a reader-writer lock with the same name are different resources.</summary>
    public static AccessRequest Create(AccessKind kind, string name, int permits = 0)
    {
        var qualifiedName = (kind == AccessKind.Permit ? 's' : 'l') + name; // semaphore or lock
        var hash = UniqueId.Hash(MemoryMarshal.AsBytes(qualifiedName.AsSpan()));
        return new(kind, hash.ToString(null, null), permits);
    }

    /// <summary>Parses a lock name from the table. Returns null if the name belongs to an ordinary exclusive lock.</summary>
    public static AccessRequest? Parse(string name) => name.Length > Prefix.Length + ResourceLength && name.StartsWith(Prefix, StringComparison.Ordinal)
        ? new AccessRequest((AccessKind)name[Prefix.Length], name.Substring(Prefix.Length + 1, ResourceLength))
        : null;

    /// <summary>Returns the unique lock name under which the table stores this request.</summary>
    public string GetLockName(ulong session, ulong request) =>
        string.Create(CultureInfo.InvariantCulture, $"{Prefix}{(char)Kind}{Resource}{session:x16}{request:x}");
}
