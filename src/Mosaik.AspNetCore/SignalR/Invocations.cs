using Microsoft.AspNetCore.SignalR.Protocol;
using Mosaik.Primitives;

namespace Mosaik.AspNetCore.SignalR;

/// <summary>What clients of this server were asked, by it or by another one, and have not answered. Thread-safe.</summary>
internal sealed class Invocations
{
    public const int Capacity = 100_000;

    private readonly Lock _lock = new();
    private readonly Dictionary<string, (Invocation Invocation, CancellationTokenRegistration Watch)> _open = new(StringComparer.Ordinal);

    /// <summary>Adds one, which ends without an answer when its connection does. False if there is no room, or the id is taken.</summary>
    public bool TryAdd(string id, Invocation invocation)
    {
        lock (_lock)
        {
            if (_open.Count == Capacity || !_open.TryAdd(id, (invocation, default)))
                return false;
        }

        // Not under the lock: for a connection that has ended the callback runs at once.
        var watch = invocation.Client.Connection.ConnectionAborted.UnsafeRegister(_ => Take(id)?.End(null), null);
        lock (_lock)
        {
            if (_open.ContainsKey(id))
                _open[id] = (invocation, watch);
            else
                watch.Unregister();
        }

        return true;
    }

    public Invocation? Find(string id)
    {
        lock (_lock)
            return _open.GetValueOrDefault(id).Invocation;
    }

    /// <summary>Removes one; null if it has ended before.</summary>
    public Invocation? Take(string id)
    {
        lock (_lock)
        {
            if (!_open.Remove(id, out var open))
                return null;
            open.Watch.Unregister();
            return open.Invocation;
        }
    }

    /// <summary>Ends all that another server has asked for, without an answer.</summary>
    public void EndThoseOf(PeerId asker)
    {
        string[] ids;
        lock (_lock)
            ids = [.. _open.Where(open => open.Value.Invocation.Asker == asker).Select(static open => open.Key)];
        foreach (var id in ids)
            Take(id)?.End(null);
    }
}

/// <summary>One of them.</summary>
/// <param name="Client">Who shall answer.</param>
/// <param name="Type">Of the result. What another server has asked for stays raw: only that one knows the type.</param>
/// <param name="Asker">That server; null = this one.</param>
/// <param name="End">Takes the answer, or null if there will be none. Called once, by whoever has taken the invocation.</param>
internal sealed record Invocation(HubClient Client, Type Type, PeerId? Asker, Action<CompletionMessage?> End);
