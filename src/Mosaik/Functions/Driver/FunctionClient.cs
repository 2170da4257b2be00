using Mosaik.Discovery;
using Mosaik.Functions.Protocol;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Functions.Driver;

/// <summary>The callers of a node, and their connections to handlers.</summary>
internal sealed class FunctionClient(FunctionsContext context, FunctionServer localServer, Action wakeLoop)
{
    private readonly OrderedDictionary<CallerKey, CallerDriver> _callers = [];
    private readonly List<OutboundSession> _sessions = [];
    private TimeSpan _nextTickAt;
    private bool _isClosed;

    /// <summary>Guards the state of all callers and outbound sessions. No application code runs under it.</summary>
    public Lock Lock { get; } = new();

    public FunctionsContext Context => context;

    public FunctionServer LocalServer => localServer;

    public CallerDriver? Find(CallerKey key)
    {
        lock (Lock)
            return _callers.GetValueOrDefault(key);
    }

    /// <summary>Returns the active driver for the same definition, and activates the given driver if there is none. Requires the lock.</summary>
    public CallerDriver Activate(CallerDriver driver)
    {
        if (_isClosed)
            throw new NetworkClosedException(context.Node.Failure);
        if (driver.IsActive)
            return driver;
        if (_callers.TryGetValue(driver.Key, out var active))
            return active;
        if (_callers.Count == FunctionWire.MaxBindings)
        {
            throw new InvalidOperationException(
                $"This node cannot call '{driver.Name}', because it already calls {_callers.Count} different function definitions. "
                + "Create each definition once, and reuse it.");
        }

        _callers.Add(driver.Key, driver);
        driver.OnActivated();
        wakeLoop();
        return driver;
    }

    /// <summary>Returns the connection to a peer, which may still be opening. Requires the lock.</summary>
    public OutboundSession GetSession(PeerEntry peer)
    {
        if (_sessions.Find(session => session.Peer == peer.Id && !session.IsRetired) is { } existing)
            return existing;
        var created = new OutboundSession(this, peer);
        _sessions.Add(created);
        context.StartApplicationCode(async () =>
        {
            await created.RunAsync().ConfigureAwait(false);
            lock (Lock)
                _sessions.Remove(created);
        });
        return created;
    }

    /// <summary>Ensures a tick at or before the given time. Requires the lock.</summary>
    public void ScheduleTick(TimeSpan time)
    {
        if (time >= _nextTickAt)
            return;
        _nextTickAt = time;
        context.Changed.Set();
    }

    /// <summary>Updates the routes, runs the timers, and returns the time of the next tick.</summary>
    public TimeSpan? Tick()
    {
        CallerDriver[] callers;
        lock (Lock)
            callers = [.. _callers.Values];
        var candidates = Array.ConvertAll(callers, static caller => caller.FindHandlers());
        TimeSpan next;
        lock (Lock)
        {
            if (_isClosed || callers.Length + _sessions.Count == 0)
                return null;
            var now = context.Now;
            next = now + FunctionsContext.TickInterval;
            _sessions.ForEach(session => session.Tick(now));
            foreach (var (caller, handlers) in callers.Zip(candidates))
            {
                next = TimeMath.Min(next, caller.Tick(handlers, now));
                if (!caller.IsActive)
                    _callers.Remove(caller.Key);
            }

            _nextTickAt = next;
        }

        Array.ForEach(callers, static caller => caller.UpdateConditions());
        Array.ForEach(callers, static caller => caller.ReportLongWaits());
        Array.ForEach(callers, static caller => caller.ReportEjections());
        return next;
    }

    public CallerSnapshot[] GetSnapshots()
    {
        lock (Lock)
            return [.. _callers.Values.Select(static caller => caller.GetSnapshot())];
    }

    public void Close()
    {
        CallerDriver[] callers;
        lock (Lock)
        {
            _isClosed = true;
            callers = [.. _callers.Values];
        }

        Array.ForEach(callers, static caller => caller.Close());
    }
}

/// <summary>Everything in a definition that affects routing. Callers with equal keys share a driver.</summary>
internal readonly record struct CallerKey(
    UniqueId Id, Type Definition, object? Format, bool IsIdempotent, int MaxMessageBytes,
    IReadOnlyList<Func<PeerInfo, bool>> Rules, IReadOnlyList<ITicketValidator> Tickets)
{
    public bool Equals(CallerKey other) => Id == other.Id && Definition == other.Definition && Equals(Format, other.Format)
        && IsIdempotent == other.IsIdempotent && MaxMessageBytes == other.MaxMessageBytes
        && Rules.SequenceEqual(other.Rules) && Tickets.SequenceEqual(other.Tickets);

    public override int GetHashCode() => Id.GetHashCode();
}
