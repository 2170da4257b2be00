using System.Text;
using Mosaik.Discovery;
using Mosaik.Functions.Protocol;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Driver.Peers;
using Mosaik.Networking.Protocol;
using Mosaik.Networking.Transport;
using Mosaik.Postcard;
using Mosaik.Primitives;
using Mosaik.Streams.Driver;

namespace Mosaik.Functions.Driver;

/// <summary>The caller's end of a shared connection. Its public members require <see cref="FunctionClient.Lock"/>.</summary>
internal sealed class OutboundSession(FunctionClient client, PeerEntry peer) : FunctionConnection(client.Context, peer.Id)
{
    /// <summary>How long calls wait for a suspected node, which may only be paused, and how long an unused connection stays open.</summary>
    private static readonly TimeSpan GracePeriod = TimeSpan.FromSeconds(10);

    private readonly Dictionary<ulong, CallerRoute> _routes = [];
    private readonly Dictionary<ulong, OutgoingCall> _calls = [];
    private ByteCountWatch? _fallbackWatch;
    private PeerEntry? _sentEntry;
    private TimeSpan _usedAt;
    private TimeSpan? _suspectedAt;
    private ulong _lastId;
    private int _peakCalls, _previousPeakCalls;
    private bool _isInOtherZone;

    /// <summary>Whether the session accepts no further bindings.</summary>
    public bool IsRetired { get; private set; }

    /// <summary>Whether calls are sequential. After a batch of replies, the first new call is about to be followed by others.</summary>
    public bool IsAlone => _calls.Count == 1 && _previousPeakCalls <= 1;

    /// <summary>Measures the distance. The smoothed RTT of a new connection mostly measures how long the peer computed its handshake.</summary>
    public TimeSpan? MinRtt => (Transport as QuicTransportConnection)?.MinRtt ?? Transport?.Rtt;

    public async Task RunAsync()
    {
        string problem;
        try
        {
            var connection = Peer == Context.LocalId
                ? ConnectInProcess()
                : await Context.Node.ConnectAsync(WireProtocol.SharedFunctions, peer.Address, Context.Termination).ConfigureAwait(false);
            Context.Peers.Watch(connection)?.PortClosed += (_, _) => Context.Changed.Set();
            var stream = await connection.OpenStreamAsync(TransportStreamDirection.Bidirectional, Context.Termination).ConfigureAwait(false);
            problem = await ExchangeAsync(connection, stream).ConfigureAwait(false);
        }
        catch (Exception error) when (error is MosaikException or TransportException or OperationCanceledException)
        {
            problem = error.Message;
        }

        lock (client.Lock)
            OnLost(problem);
    }

    /// <summary>Keeps new calls off a connection, or a connection attempt, to a node's previous process.</summary>
    public void RetireIfRestarted(PeerEntry current)
    {
        if (current.Version.Start > peer.Version.Start)
            Retire("The node has restarted.");
    }

    public void Bind(CallerRoute route)
    {
        SendEntryIfChanged();
        route.Session = this;
        route.BindingId = ++_lastId;
        _routes.Add(route.BindingId, route);
        _usedAt = Context.Now;
        MaxBodyBytes = Math.Max(MaxBodyBytes, route.Caller.Key.MaxMessageBytes);
        var header = new PostcardWriter([]);
        header.WriteRaw(route.Caller.Key.Id.ToByteArray());
        route.Caller.Codecs.Signature.Write(ref header);
        Send(FunctionFrameKind.Bind, route.BindingId, header.ToArrayAndDispose());
    }

    public void Unbind(CallerRoute route)
    {
        route.Session = null;
        if (_routes.Remove(route.BindingId))
            Send(FunctionFrameKind.Unbind, route.BindingId);
    }

    public void EnqueueCall(OutgoingCall call, ulong bindingId, TimeSpan timeout)
    {
        SendEntryIfChanged();
        var id = ++_lastId;
        call.Attempt = (this, id);
        if (_calls.Count == 0)
            (_previousPeakCalls, _peakCalls) = (_peakCalls, 0);
        _calls.Add(id, call);
        _peakCalls = Math.Max(_peakCalls, _calls.Count);
        var header = new PostcardWriter(stackalloc byte[128]);
        header.WriteUInt64(bindingId);
        header.WriteUInt64((ulong)Math.Ceiling(timeout.TotalMilliseconds));
        header.WriteString(call.Span?.Id);
        header.WriteString(call.Span?.TraceStateString is { Length: <= FunctionWire.MaxTraceLength } state && Ascii.IsValid(state) ? state : "");
        Enqueue(FunctionFrameKind.Call, id, header.Written, call.Request);
        header.Dispose();
    }

    /// <summary>Cancels an attempt. Returns true if its request was never sent.</summary>
    public bool Cancel(ulong id)
    {
        _calls.Remove(id);
        if (Withdraw(id))
            return true; // a Cancel would evict the cancellations that the handler remembers for requests in transit
        Send(FunctionFrameKind.Cancel, id);
        return false;
    }

    /// <summary>Fails over the calls of an unavailable or busy route whose large requests are still queued, and therefore cannot have started.</summary>
    public void RerouteUnsentCalls(CallerRoute route)
    {
        // The oldest call comes last, because each call returns to the front of its caller's queue.
        foreach (var (id, call) in _calls.Where(pair => pair.Value.Route == route).OrderByDescending(static pair => pair.Key).ToArray())
        {
            if (!Withdraw(id))
                continue;
            _calls.Remove(id);
            call.Caller.OnReply(call, new CallReply(ReplyStatus.NotServed, []));
        }
    }

    public void Tick(TimeSpan now)
    {
        if (Transport is not { } transport)
            return;
        if (_routes.Count + _calls.Count > 0)
            _usedAt = now;
        IsRetired |= now - _usedAt > GracePeriod;
        CloseIfFinished();
        if (CheckPeer(transport, now) is not { } state)
            return;
        _suspectedAt = state == PeerState.Answering ? null : _suspectedAt ?? now;

        // Confirming an exit takes several ticks. Avoiding a running handler for that time is harmless, but a call to a dead one is lost.
        var avoidsPeer = _suspectedAt is not null || Context.Peers.Watch(transport) is { IsPortReportedClosed: true };
        foreach (var route in _routes.Values)
            route.IsSuspected = avoidsPeer;
        if (_suspectedAt is null)
            return;
        foreach (var route in _routes.Values)
            RerouteUnsentCalls(route);
        foreach (var call in _calls.Values.ToArray())
            call.Caller.OnHandlerSuspected(call);
        if (_calls.Count > 0 && now - _suspectedAt < GracePeriod)
            return;
        OnLost("The node does not respond.");
        Abort(CloseCode.Cancelled);
    }

    protected override bool OnFrame(FunctionFrameKind kind, ulong id, ref PostcardReader header, ReadOnlySpan<byte> body)
    {
        if (kind == FunctionFrameKind.Reply)
            return header.TryReadByte(out var status) && OnReply(id, ReadReply((ReplyStatus)status, header.Unread, body));
        if (kind == FunctionFrameKind.Welcome)
            return OnWelcome(ref header);
        var count = kind is FunctionFrameKind.Bound or FunctionFrameKind.Offer ? (int)header.ReadUInt32(int.MaxValue) : 1;
        var signature = kind == FunctionFrameKind.Bound ? FunctionSignature.Read(ref header) : null;
        if (!header.Require(count > 0))
            return false;
        lock (client.Lock)
        {
            if (kind == FunctionFrameKind.GoAway)
            {
                Retire("The node is shutting down.");
                CloseIfFinished();
            }
            else if (kind == FunctionFrameKind.Unbound && _routes.Remove(id, out var route))
            {
                var isIncompatible = header.Unread is [var flags, ..] && (flags & FunctionWire.IncompatibleFlag) != 0;
                route.Caller.Unbind(route, FunctionWire.DecodeText(body), isIncompatible);
            }
            else if (kind == FunctionFrameKind.Offer && _routes.TryGetValue(id, out route))
            {
                route.Caller.OnOffer(route, count);
            }
            else if (signature is not null && _routes.TryGetValue(id, out route))
            {
                route.Caller.Bind(route, signature, count);
                route.IsInOtherZone = _isInOtherZone;
                Context.Changed.Set();
            }
        }

        return true;
    }

    private static CallReply ReadReply(ReplyStatus status, ReadOnlySpan<byte> details, ReadOnlySpan<byte> body) =>
        (status == ReplyStatus.Failed && !details.IsEmpty ? (ReplyDetail)details[0] : ReplyDetail.None) is var detail && detail == ReplyDetail.Null
            ? CallReply.Null
            : new CallReply(status, body.ToArray(), Detail: detail);

    // Welcome precedes every Bound on the same stream.
    private bool OnWelcome(ref PostcardReader header)
    {
        ReadName(ref header);
        var zone = header.ReadString(RecentNames.MaxLength);
        _isInOtherZone = zone.Length > 0 && Context.Zone.Length > 0 && zone != Context.Zone;
        return header.IsValid();
    }

    private bool OnReply(ulong id, CallReply reply)
    {
        lock (client.Lock)
        {
            if (_calls.Remove(id, out var call))
                call.Caller.OnReply(call, reply);
            CloseIfFinished();
        }

        return true;
    }

    private InProcessConnection ConnectInProcess()
    {
        var (outbound, inbound) = InProcessConnection.CreatePair(Peer, Context.Scheduler);
        var accepted = new InboundConnection(Context.Node.Links, WireProtocol.SharedFunctions, inbound, Context.TimeProvider.GetTimestamp());
        Context.Tasks.Start(() => client.LocalServer.ServeAsync(accepted, Context.Termination).AsTask());
        return outbound;
    }

    private void SendEntryIfChanged()
    {
        var entry = Context.Discovery.Driver.Local.Entry;
        if (ReferenceEquals(entry, _sentEntry))
            return;
        var header = new PostcardWriter([]);
        header.WriteBytes(entry.Bytes.Span);
        if (_sentEntry is null)
            header.WriteString(Context.SharedName);
        _sentEntry = entry;
        Send(FunctionFrameKind.Hello, 0, header.ToArrayAndDispose());
    }

    private void Retire(string problem)
    {
        IsRetired = true;
        foreach (var route in _routes.Values.ToArray())
            route.Caller.Unbind(route, problem);
    }

    private void CloseIfFinished()
    {
        if (IsRetired && _calls.Count == 0)
            Abort(CloseCode.Success);
    }

    private void OnLost(string problem)
    {
        Retire(problem);
        var calls = _calls.Values.ToArray();
        _calls.Clear();
        foreach (var call in calls)
            call.Caller.OnReply(call, CallReply.Explain(ReplyStatus.Interrupted, problem));
    }

    /// <summary>Returns the state of the handler's node, or null if the transport supplies no evidence.</summary>
    private PeerState? CheckPeer(ITransportConnection transport, TimeSpan now)
    {
        if (Context.Peers.Watch(transport) is { } watch)
            return watch.Check();
        if (Progress is not { } progress || Peer == Context.LocalId)
            return null;
        _fallbackWatch ??= new ByteCountWatch();
        var state = _fallbackWatch.Check(progress, transport.Rtt, now, out var shouldProbe);
        if (shouldProbe)
            Send(FunctionFrameKind.Probe, 0);
        return state;
    }
}
