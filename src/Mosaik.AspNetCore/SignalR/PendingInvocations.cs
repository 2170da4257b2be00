using Microsoft.AspNetCore.SignalR.Protocol;
using Mosaik.Primitives;

namespace Mosaik.AspNetCore.SignalR;

/// <summary>Tracks the invocations, started by any server, that await a result from a local client. Thread-safe.</summary>
internal sealed class PendingInvocations
{
    public const int Capacity = 100_000;

    private readonly Lock _lock = new();
    private readonly Dictionary<string, (Invocation Invocation, CancellationTokenRegistration AbortRegistration)> _entries = new(StringComparer.Ordinal);

    /// <summary>
    /// Adds an invocation, which completes without a result if its connection closes. Returns false at capacity or if the id is in use.
    /// </summary>
    public bool TryAdd(string id, Invocation invocation)
    {
        lock (_lock)
        {
            if (_entries.Count == Capacity || !_entries.TryAdd(id, (invocation, default)))
                return false;
        }

        // Register outside the lock, because the callback runs synchronously if the connection is already closed.
        var abortRegistration = invocation.Client.Connection.ConnectionAborted.UnsafeRegister(_ => Remove(id)?.Complete(null), null);
        lock (_lock)
        {
            if (_entries.ContainsKey(id))
                _entries[id] = (invocation, abortRegistration);
            else
                abortRegistration.Unregister();
        }

        return true;
    }

    public Invocation? Find(string id)
    {
        lock (_lock)
            return _entries.GetValueOrDefault(id).Invocation;
    }

    /// <summary>Returns null if the invocation was already removed.</summary>
    public Invocation? Remove(string id)
    {
        lock (_lock)
        {
            if (!_entries.Remove(id, out var entry))
                return null;
            entry.AbortRegistration.Unregister();
            return entry.Invocation;
        }
    }

    /// <summary>Completes, without a result, all invocations that the given server started.</summary>
    public void AbortAllFrom(PeerId requester)
    {
        string[] ids;
        lock (_lock)
            ids = [.. _entries.Where(entry => entry.Value.Invocation.Requester == requester).Select(static entry => entry.Key)];
        foreach (var id in ids)
            Remove(id)?.Complete(null);
    }
}

/// <summary>An invocation that is waiting for a client's result.</summary>
/// <param name="Client">The invoked client.</param>
/// <param name="ResultType">
/// The result type. A result for another server is not deserialized here, because only the invoking server knows the type.
/// </param>
/// <param name="Requester">The invoking server, or null for this server.</param>
/// <param name="Complete">Receives the result, or null if there will be none. Called once, by the caller that removed the invocation.</param>
internal sealed record Invocation(HubClient Client, Type ResultType, PeerId? Requester, Action<CompletionMessage?> Complete);
