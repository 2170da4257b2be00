using Mosaik.Discovery;
using Mosaik.Functions.Driver.Rust;
using Mosaik.Functions.Protocol;
using Mosaik.Primitives;
using Mosaik.Protocols.Driver;
using Mosaik.Streams;
using Mosaik.Streams.Driver;
using Authorizations = System.Collections.Generic.OrderedDictionary<Mosaik.Primitives.PeerId, Mosaik.Protocols.Driver.LinkAuthorizer.LinkAuthorization>;

namespace Mosaik.Functions.Driver;

/// <content>Finds the handlers, binds their routes, and updates the conditions.</content>
internal sealed partial class CallerDriver
{
    private static readonly TimeSpan IdleTimeout = TimeSpan.FromMinutes(5);

    private readonly LinkAuthorizer _authorizer = client.Context.CreateAuthorizer(name, key.Rules, key.Tickets);
    private readonly Dictionary<PeerId, ChannelInfo> _countedHandlers = []; // only the loop uses it
    private Authorizations _handlers = []; // only the loop uses it
    private ChannelSet? _conditions;
    private TimeSpan _usedAt, _activatedAt;
    private long _lastGeneration;
    private bool _isObserved;

    public bool IsActive { get; private set; }

    private IEnumerable<CallerRoute> Routes => _core.Routes.Cast<CallerRoute>();

    public void OnActivated()
    {
        IsActive = _core.IsWarmingUp = true;
        _usedAt = _activatedAt = Context.Now;
        _conditions ??= new ChannelSet(Context.Scheduler)
        {
            Time = Context.TimeProvider,
            Subject = $"function '{name}'",
            Waits = _waits,
            PeerRole = "handler",
            DescribeMissingPeers = () =>
            {
                lock (client.Lock)
                    return [.. _core.DescribeRoutes()];
            },
        };
    }

    /// <summary>Returns the available handlers. The driver then stays active, because the application may keep a condition.</summary>
    public ChannelSet ObserveHandlers()
    {
        lock (client.Lock)
        {
            var active = client.Activate(this);
            active._isObserved = true;
            return active._conditions!; // created by the activation
        }
    }

    public FunctionSignature? FindHandlerSignature()
    {
        lock (client.Lock)
            return client.Activate(this)._core.Routes.Find(static route => route.IsAvailable)?.Signature;
    }

    /// <summary>Reads the handlers from the catalog and applies the access rules. The caller must not hold the lock.</summary>
    public Authorizations FindHandlers()
    {
        var discovery = Context.Discovery.Driver;
        var state = discovery.State;
        var entries = (state.HandlersByFunction.TryGetValue(key.Id, out var peers) ? peers : [])
            .Select(peer => state.GetEntry(peer, discovery.WallMs)).OfType<PeerEntry>().ToList();
        if (discovery.Local.Entry.HasFunction(key.Id))
            entries.Add(discovery.Local.Entry);

        // A binding is better evidence than the catalog, whose entries expire if gossip stalls or a clock jumps.
        lock (client.Lock)
            entries.AddRange(Routes.Where(static route => route is { IsAvailable: true, Session: not null }).Select(static route => route.Entry));
        var handlers = new Authorizations();
        foreach (var entry in entries.DistinctBy(static entry => entry.Id).Where(entry => state.IsWithinMaxRtt(entry.Id)))
            handlers.Add(entry.Id, _handlers.TryGetValue(entry.Id, out var known) && Context.IsCurrent(known, entry) ? known : _authorizer.Evaluate(entry));
        return _handlers = handlers;
    }

    /// <summary>Updates the routes, expires calls, and returns the time of the next timer.</summary>
    public TimeSpan Tick(Authorizations handlers, TimeSpan now)
    {
        IsActive = _isObserved || _calls.Count > 0 || now - _usedAt < IdleTimeout;
        if (!IsActive)
            handlers.Clear();
        foreach (var route in Routes.Where(route => !handlers.ContainsKey(route.Peer)).ToArray())
        {
            Unbind(route, HandlerDriver.NotServedText);
            _core.Routes.Remove(route);
        }

        // A random position keeps the first calls of many nodes from all selecting the same handler.
        foreach (var peer in handlers.Keys.Except(Routes.Select(static route => route.Peer)).ToArray())
            _core.Routes.Insert(Context.Random.NextBelow(_core.Routes.Count + 1), new CallerRoute(this, handlers[peer].Entry));
        var next = TimeSpan.MaxValue;
        foreach (var route in Routes)
            next = TimeMath.Min(next, Update(route, handlers[route.Peer], now));
        _core.IsWarmingUp = now - _activatedAt < FunctionsContext.TickInterval && _core.Routes.Exists(static route => route.IsNew);
        foreach (var call in _calls.FindAll(call => call.Deadline <= now))
            Expire(call, now);
        _core.Review(now);
        foreach (var call in _calls.FindAll(call => _core.LacksCompatibleHandler(call, now)))
        {
            Abandon(call, now);
            FailWithoutResult(call, "has no compatible handler", DescribeWait(call), isTransient: call.Outcome == CallOutcome.Unknown);
        }

        Dispatch();
        return _calls.Aggregate(next, static (time, call) => TimeMath.Min(time, call.Deadline));
    }

    /// <summary>Reports the available handlers to the conditions, whose predicates are application code. The caller must not hold the lock.</summary>
    public void UpdateConditions()
    {
        PeerEntry[] available;
        lock (client.Lock)
            available = [.. Routes.Where(static route => route.IsAvailable).Select(static route => route.Entry)];
        var conditions = _conditions!; // created by the activation
        foreach (var peer in _countedHandlers.Keys.Except(available.Select(static entry => entry.Id)).ToArray())
        {
            conditions.SetState(_countedHandlers[peer], ChannelState.Terminated);
            _countedHandlers.Remove(peer);
        }

        foreach (var entry in available)
        {
            if (!_countedHandlers.TryGetValue(entry.Id, out var channel))
            {
                channel = new ChannelInfo(++_lastGeneration, (StreamId)key.Id, entry.Id, Context.LocalId, entry, Context.TimeProvider, Context.Scheduler);
                _countedHandlers.Add(entry.Id, channel);
                conditions.Add(channel);
                conditions.SetState(channel, ChannelState.Connected);
            }

            conditions.UpdatePeer(channel, entry);
        }
    }

    public void Bind(CallerRoute route, FunctionSignature signature, int capacity)
    {
        route.OnBound(signature, capacity);
        ChooseForm();
    }

    public void Unbind(CallerRoute route, string problem, bool isIncompatible = false)
    {
        if (route.Signature is not null || route.IsNew)
            Context.Changed.Set();
        var session = route.Session;
        session?.Unbind(route);
        route.OnUnbound(problem, isIncompatible, Context.IsSilent(route.Peer), Context.Now);
        ChooseForm();
        session?.RerouteUnsentCalls(route);
    }

    private TimeSpan Update(CallerRoute route, LinkAuthorizer.LinkAuthorization authorization, TimeSpan now)
    {
        route.Entry = authorization.Entry;
        route.IsAllowed = authorization.RejectionReason is null;
        if (authorization.RejectionReason is { } reason)
        {
            Unbind(route, $"The caller does not allow the handler: {reason}.");
            return TimeSpan.MaxValue;
        }

        if (!route.Entry.IsRustPeer && (route.Session?.MinRtt ?? Context.Discovery.PreviewSmoothedRtt(route.Peer, sample: null)) is { } rtt)
            route.OnRttSample(rtt);
        route.Session?.RetireIfRestarted(route.Entry);
        if (route.Session is not null)
            return TimeSpan.MaxValue;
        var retryAt = route.GetRetryTime(hasWaitingCalls: _core.Waiting.Count > 0);
        if (route.Signature is null && retryAt > now)
            return retryAt;
        if (route.Entry.IsRustPeer)
            return RustCaller.Update(route, now);
        if (route.Signature is null)
            client.GetSession(route.Entry).Bind(route);
        else
            Unbind(route, "The node has restarted."); // a .NET node has replaced a Rust node with the same id
        return TimeSpan.MaxValue;
    }
}

/// <summary>A route with its connection.</summary>
internal sealed class CallerRoute(CallerDriver caller, PeerEntry entry) : HandlerRoute(entry.Id)
{
    public CallerDriver Caller => caller;

    public PeerEntry Entry { get; set; } = entry;

    /// <summary>The session on which the route is bound or being bound. Always null for a Rust handler.</summary>
    public OutboundSession? Session { get; set; }

    public bool IsAllowed { get; set; }

    /// <summary>Whether the handler's current ejection has been logged.</summary>
    public bool IsReported { get; set; }

    public ulong BindingId { get; set; }

    /// <summary>When to try a Rust handler again. Rust handlers make no offers.</summary>
    public TimeSpan PollAt { get; set; }
}
