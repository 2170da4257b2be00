using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;
using Mosaik.Quotas.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Functions.Driver;

/// <summary>The handlers of a node, and the connections of their callers.</summary>
internal sealed class FunctionServer(FunctionsContext context, Action wakeLoop) : IProtocolHandler
{
    private readonly List<HandlerDriver> _handlers = []; // includes those that are draining
    private readonly List<InboundSession> _sessions = [];
    private readonly Completion _disconnected = new(context.Scheduler);
    private int _connectionCount, _maxMessageBytes;
    private bool _isLeaving;

    /// <summary>Guards the state of all handlers and inbound sessions. No application code runs under it.</summary>
    public Lock Lock { get; } = new();

    public FunctionsContext Context => context;

    public void Add(HandlerDriver handler)
    {
        lock (Lock)
        {
            if (_isLeaving)
                throw new NetworkClosedException(context.Node.Failure);
            if (Find(handler.Id) is not null)
                throw new InvalidOperationException($"This node already serves the function '{handler.Name}'. Dispose that handler first.");
            context.Discovery.Driver.Local.Change(entry => entry.AddFunction(context.TimeProvider.GetUtcNow(), handler.Id));
            _handlers.Add(handler);
            _maxMessageBytes = Math.Max(_maxMessageBytes, handler.Codecs.Signature.MaxMessageBytes);
            wakeLoop();
        }
    }

    public void Remove(HandlerDriver handler)
    {
        lock (Lock)
            _handlers.Remove(handler);
    }

    public HandlerDriver? Find(UniqueId id)
    {
        lock (Lock)
            return _handlers.Find(handler => handler.Id == id && !handler.Admission.IsStopping);
    }

    /// <summary>Returns the memory of the running calls and of the calls that handlers have invited. Requires the lock.</summary>
    public Usage GetCommittedMemory()
    {
        var (memory, now) = (context.RunningMemory, context.Now);
        return memory with { UsedBytes = memory.UsedBytes + _handlers.Sum(handler => handler.Admission.GetInvitedBytes(now)) };
    }

    /// <summary>Lets the other handlers invite their callers first, so that one busy function cannot keep all the memory. Requires the lock.</summary>
    public void OfferFreedMemory(HandlerDriver finished)
    {
        var start = _handlers.IndexOf(finished) + 1;
        for (var i = 0; i < _handlers.Count; i++)
            _handlers[(start + i) % _handlers.Count].SendOffers();
    }

    public int GetMaxMessageBytes()
    {
        lock (Lock)
            return _maxMessageBytes;
    }

    public HandlerSnapshot[] GetSnapshots()
    {
        lock (Lock)
            return [.. _handlers.Select(static handler => handler.GetSnapshot() with { Activity = handler.ReadActivity() })];
    }

    public async ValueTask ServeAsync(InboundConnection inbound, CancellationToken termination)
    {
        var session = new InboundSession(this, inbound.RemoteId);
        lock (Lock)
        {
            _sessions.Add(session);
            CountConnection(1);
            if (_isLeaving && _handlers.Count == 0)
                session.SendGoAway();
        }

        try
        {
            await context.Scheduler.StartApplicationCode(() => session.RunAsync(inbound)).ConfigureAwait(false);
        }
        finally
        {
            lock (Lock)
                _sessions.Remove(session);
            CountConnection(-1);
        }
    }

    public void CountConnection(int delta)
    {
        lock (Lock)
        {
            _connectionCount += delta;
            if (_isLeaving && _connectionCount == 0 && _handlers.Count == 0)
                _disconnected.TrySetResult();
        }
    }

    /// <summary>Runs the timers, and returns the time of the next tick.</summary>
    public TimeSpan? Tick()
    {
        lock (Lock)
        {
            var now = context.Now;
            _handlers.ForEach(handler => handler.Tick(now));
            return _handlers.Count == 0 ? null : now + FunctionsContext.TickInterval;
        }
    }

    /// <summary>Refuses new handlers. Returns whether the node must call <see cref="DrainAsync"/>.</summary>
    public bool BeginLeaving()
    {
        lock (Lock)
        {
            _isLeaving = true;
            return _handlers.Count + _connectionCount > 0;
        }
    }

    /// <summary>Finishes the running calls, and asks the callers to disconnect.</summary>
    public async ValueTask DrainAsync(CancellationToken cancellationToken)
    {
        HandlerDriver[] handlers;
        lock (Lock)
            handlers = [.. _handlers];
        await HandlerDriver.StopAllAsync(handlers, cancellationToken).ConfigureAwait(false);
        lock (Lock)
            _sessions.ForEach(static session => session.SendGoAway());
    }

    /// <summary>Waits for the callers to disconnect. Only a caller knows that none of its requests and replies is still in transit.</summary>
    public ValueTask WaitForCallersAsync(CancellationToken cancellationToken)
    {
        CountConnection(0);
        return _disconnected.WaitAsync(cancellationToken);
    }

    public void Close()
    {
        lock (Lock)
        {
            _isLeaving = true;
            _handlers.ForEach(static handler => handler.Interrupt());
        }
    }
}
