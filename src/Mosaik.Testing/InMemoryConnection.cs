using System.Net;
using System.Security.Cryptography;
using Mosaik.Networking;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Testing;

/// <summary>One side of a simulated QUIC connection. A message is a callback that runs on the other side after the link's latency.</summary>
internal sealed class InMemoryConnection(
    InMemoryTransportNetwork network,
    InMemoryTransport transport,
    InMemoryTransport remoteTransport,
    long id,
    string alpn,
    bool isDialler,
    byte[] exporterSecret) : IProbedConnection
{
    private const int InitialStreamLimit = 100;

    /// <summary>The duration of the closing state: about three probe timeouts (RFC 9000 §10.2).</summary>
    private static readonly TimeSpan ClosingPeriod = TimeSpan.FromSeconds(1);

    private readonly Completion<TransportCloseInfo> _closeCompletion = new(transport.Options.Scheduler);
    private readonly List<InMemoryStream> _streams = [];
    private readonly List<InMemoryStream> _incomingStreams = [];
    private readonly List<PendingAccept> _pendingAccepts = [];
    private readonly List<(TransportStreamDirection Direction, Completion<bool> Granted)> _pendingOpens = [];
    private readonly int[] _openCount = new int[2]; // the locally opened streams, indexed by TransportStreamDirection
    private readonly int[] _openLimit = [InitialStreamLimit, InitialStreamLimit];
    private long _nextStreamId = isDialler ? 0 : 1; // the connecting side uses even ids, and the accepting side odd ids
    private bool _isIdleTimerRunning;
    private int _idleTimerGeneration; // incremented to cancel the running timer
    private long _closedAt;
    private long _acknowledgementCount, _acknowledgedBytes, _receivedBytes;
    private Action? _onPortClosed;

    public long Id { get; } = id;

    public PeerId RemoteId => RemoteTransport.LocalId;

    public string Alpn { get; } = alpn;

    public bool IsDialler { get; } = isDialler;

    public IPEndPoint RemoteEndPoint => RemoteTransport.EndPoint;

    public TimeSpan? Rtt
    {
        get
        {
            var (local, remote) = (Transport.EndPoint.Address, RemoteTransport.EndPoint.Address);
            return Network.Links.GetConditions(local, remote).MinLatency + Network.Links.GetConditions(remote, local).MinLatency;
        }
    }

    public TransportCloseInfo? CloseInfo { get; private set; }

    public (long Acknowledgements, long ReceivedBytes) Counters => (Volatile.Read(ref _acknowledgementCount), Volatile.Read(ref _receivedBytes));

    public long TransferredBytes => Volatile.Read(ref _acknowledgedBytes) + Volatile.Read(ref _receivedBytes);

    internal InMemoryTransportNetwork Network { get; } = network;

    internal InMemoryTransport Transport { get; } = transport;

    internal InMemoryTransport RemoteTransport { get; } = remoteTransport;

    /// <summary>This connection's element in the network's linked list. It allows O(1) removal, which matters in large simulations.</summary>
    internal LinkedListNode<InMemoryConnection>? NetworkListNode { get; set; }

    /// <summary>This connection's element in the transport's linked list.</summary>
    internal LinkedListNode<InMemoryConnection>? TransportListNode { get; set; }

    /// <summary>The peer's side of this connection.</summary>
    internal InMemoryConnection RemoteSide { get; set; } = null!; // set by the network right after it creates both sides

    public async ValueTask<ITransportStream> OpenStreamAsync(
        TransportStreamDirection direction, CancellationToken cancellationToken = default)
    {
        cancellationToken.ThrowIfCancellationRequested();
        Completion<bool> slotGranted;
        lock (Network.Lock)
        {
            ThrowIfClosed();
            if (_openCount[(int)direction] < _openLimit[(int)direction])
            {
                _openCount[(int)direction]++;
                return CreateStreamPair(direction);
            }

            slotGranted = new Completion<bool>(Transport.Options.Scheduler);
            _pendingOpens.Add((direction, slotGranted));
        }

        try
        {
            await slotGranted.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            lock (Network.Lock)
            {
                if (_pendingOpens.RemoveAll(o => ReferenceEquals(o.Granted, slotGranted)) == 0)
                    ReleaseStreamSlot(direction); // a slot was already granted: pass it to the next waiter
            }

            throw;
        }

        lock (Network.Lock)
        {
            ThrowIfClosed();
            return CreateStreamPair(direction);
        }
    }

    public async ValueTask<ITransportStream> AcceptStreamAsync(
        TransportStreamDirection direction, CancellationToken cancellationToken = default)
    {
        cancellationToken.ThrowIfCancellationRequested();
        PendingAccept pendingAccept;
        lock (Network.Lock)
        {
            var queuedStream = _incomingStreams.Find(s => s.Direction == direction);
            if (queuedStream is not null)
            {
                _incomingStreams.Remove(queuedStream);
                return queuedStream;
            }

            ThrowIfClosed();
            pendingAccept = new PendingAccept(direction, new Completion<ITransportStream>(Transport.Options.Scheduler));
            _pendingAccepts.Add(pendingAccept);
        }

        try
        {
            return await pendingAccept.Result.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            lock (Network.Lock)
            {
                _pendingAccepts.Remove(pendingAccept);
                if (pendingAccept.Result.TryGetResult(out var stream))
                    EnqueueIncoming((InMemoryStream)stream!, atFront: true); // arrived during cancellation: keep it for the next caller
            }

            throw;
        }
    }

    public void AllowStreams(TransportStreamDirection direction, int count)
    {
        lock (Network.Lock)
        {
            if (CloseInfo is not null)
                return;
            Network.Send(this, () =>
            {
                RemoteSide._openLimit[(int)direction] = Math.Max(RemoteSide._openLimit[(int)direction], count);
                RemoteSide.GrantStreamSlots(direction);
            });
        }
    }

    public ValueTask CloseAsync(CloseCode code, string reason)
    {
        Abort(code, reason);
        return ValueTask.CompletedTask;
    }

    public void Abort(CloseCode code, string reason)
    {
        lock (Network.Lock)
        {
            if (CloseInfo is not null)
                return;

            // The close message is retransmitted only in response to further data from the peer, so it is lost during a partition.
            var remote = RemoteSide;
            if (Network.TrySampleLatency(Transport.EndPoint.Address, RemoteTransport.EndPoint.Address, out var latency))
            {
                Network.ScheduleLocked(latency, () =>
                {
                    if (Network.Links.IsBlocked(Transport.EndPoint.Address, RemoteTransport.EndPoint.Address))
                        remote.UpdateIdleTimer();
                    else
                        remote.MarkClosed(new TransportCloseInfo(TransportCloseKind.Application, IsRemote: true, code, reason));
                });
            }

            MarkClosed(new TransportCloseInfo(TransportCloseKind.Application, IsRemote: false, code, reason));
            remote.UpdateIdleTimer();
        }
    }

    public ValueTask<TransportCloseInfo> WaitClosedAsync(CancellationToken cancellationToken = default) =>
        _closeCompletion.WaitAsync(cancellationToken);

    public void ExportKeyingMaterial(ReadOnlySpan<byte> label, ReadOnlySpan<byte> context, Span<byte> output)
    {
        if (label.Length is 0 or > 249) // the limit of TLS 1.3: 255 bytes, less the prefix "tls13 "
            throw new ArgumentException("The label must be 1 to 249 bytes long.", nameof(label));
        byte[] info = [(byte)label.Length, .. label, .. context];
        HKDF.Expand(HashAlgorithmName.SHA256, exporterSecret, output, info);
    }

    public void Probe()
    {
        lock (Network.Lock)
        {
            if (CloseInfo is null)
                Network.Send(this, RemoteSide.OnProbeArrived);
        }
    }

    public void SetPortClosedHandler(Action onClosed) => _onPortClosed = onClosed;

    internal void OnAcknowledged(int byteCount) => (_acknowledgementCount, _acknowledgedBytes) = (_acknowledgementCount + 1, _acknowledgedBytes + byteCount);

    internal void OnDataArrived(int byteCount) => _receivedBytes += byteCount;

    /// <summary>Delivers an ICMP "port unreachable" message.</summary>
    internal void ReportClosedPort()
    {
        if (CloseInfo is null)
            _onPortClosed?.Invoke();
    }

    /// <summary>Simulates a crash: closes this side without notifying the peer.</summary>
    internal void CloseSilently()
    {
        lock (Network.Lock)
        {
            MarkClosed(new TransportCloseInfo(TransportCloseKind.Local, IsRemote: false, CloseCode.None, "the transport was aborted"));
            RemoteSide.UpdateIdleTimer();
        }
    }

    /// <summary>
    /// Starts the idle timer if the link from the peer is blocked or the peer has closed, and stops it otherwise. The caller must hold the
    /// network's lock.
    /// </summary>
    internal void UpdateIdleTimer()
    {
        if (CloseInfo is not null)
            return;
        var isPeerSilent = RemoteSide.CloseInfo is not null
            || Network.Links.IsBlocked(RemoteTransport.EndPoint.Address, Transport.EndPoint.Address);
        if (isPeerSilent == _isIdleTimerRunning)
            return;
        _isIdleTimerRunning = isPeerSilent;
        var generation = ++_idleTimerGeneration;
        if (!isPeerSilent)
            return;
        Network.ScheduleLocked(InMemoryTransportNetwork.IdleTimeout, () =>
        {
            if (generation != _idleTimerGeneration || CloseInfo is not null)
                return;
            MarkClosed(new TransportCloseInfo(TransportCloseKind.TimedOut, IsRemote: false, CloseCode.None, "nothing was received from the peer"));
            RemoteSide.UpdateIdleTimer();
        });
    }

    /// <summary>
    /// Responds to data that arrives after this side has closed, provided that the node is running or has restarted. The response repeats
    /// the close during <see cref="ClosingPeriod"/>, and is a stateless reset afterwards. The host of a killed node reports the closed
    /// port instead. The caller must hold the network's lock.
    /// </summary>
    internal void RespondAfterClose()
    {
        var (local, remote) = (Transport.EndPoint.Address, RemoteTransport.EndPoint.Address);
        var boundTransport = Network.FindTransport(Transport.EndPoint); // null after a crash, and a new instance after a restart
        if (boundTransport is null && Transport.IsKilled)
            Network.Send(this, RemoteSide.ReportClosedPort);
        if (RemoteSide.CloseInfo is not null || boundTransport is null || boundTransport.LocalId != Transport.LocalId)
            return;
        if (!Network.TrySampleLatency(local, remote, out var latency))
            return;
        var response = CloseInfo is { Kind: TransportCloseKind.Application, IsRemote: false } localClose
            && boundTransport == Transport
            && Transport.Options.TimeProvider.GetElapsedTime(_closedAt) < ClosingPeriod
                ? localClose with { IsRemote = true }
                : new TransportCloseInfo(TransportCloseKind.Reset, IsRemote: true, CloseCode.None, "");
        Network.ScheduleLocked(latency, () =>
        {
            if (!Network.Links.IsBlocked(local, remote))
                RemoteSide.MarkClosed(response);
        });
    }

    /// <summary>Called when the first message of a stream that the peer opened arrives.</summary>
    internal void OnIncomingStream(InMemoryStream stream) => EnqueueIncoming(stream, atFront: false);

    /// <summary>Called when both directions of a stream are closed.</summary>
    internal void OnStreamEnded(InMemoryStream stream)
    {
        _streams.Remove(stream);
        if (!stream.IsLocal || CloseInfo is not null)
            return;
        ReleaseStreamSlot(stream.Direction);
    }

    internal TransportException CreateClosedException() => new(
        CloseInfo is { Kind: TransportCloseKind.Local } ? TransportErrorKind.TransportClosed : TransportErrorKind.ConnectionClosed,
        $"The connection to {RemoteId:S} was {CloseInfo}.",
        CloseInfo);

    private void OnProbeArrived()
    {
        if (CloseInfo is null)
            Network.Send(this, () => RemoteSide.OnAcknowledged(byteCount: 0));
        else
            RespondAfterClose();
    }

    private void MarkClosed(TransportCloseInfo info)
    {
        if (CloseInfo is not null)
            return;
        CloseInfo = info;
        _closedAt = Transport.Options.TimeProvider.GetTimestamp();
        _idleTimerGeneration++;
        Network.Unregister(this);
        foreach (var stream in _streams)
            stream.OnConnectionEnded();
        foreach (var pendingAccept in _pendingAccepts)
            pendingAccept.Result.TrySetException(CreateClosedException());
        _pendingAccepts.Clear();
        foreach (var (_, slotGranted) in _pendingOpens)
            slotGranted.TrySetResult(false); // OpenStreamAsync then sees the close and throws
        _pendingOpens.Clear();
        _closeCompletion.TrySetResult(info);
    }

    private InMemoryStream CreateStreamPair(TransportStreamDirection direction)
    {
        var stream = new InMemoryStream(Network, this, _nextStreamId, direction, isLocal: true);
        var remote = new InMemoryStream(Network, RemoteSide, _nextStreamId, direction, isLocal: false) { RemoteSide = stream };
        stream.RemoteSide = remote;
        _nextStreamId += 2;
        _streams.Add(stream);
        RemoteSide._streams.Add(remote);
        return stream;
    }

    private void ReleaseStreamSlot(TransportStreamDirection direction)
    {
        _openCount[(int)direction]--;
        GrantStreamSlots(direction);
    }

    private void GrantStreamSlots(TransportStreamDirection direction)
    {
        while (_openCount[(int)direction] < _openLimit[(int)direction])
        {
            var next = _pendingOpens.FindIndex(o => o.Direction == direction);
            if (next < 0)
                return;
            var slotGranted = _pendingOpens[next].Granted;
            _pendingOpens.RemoveAt(next);
            _openCount[(int)direction]++;
            slotGranted.TrySetResult(true);
        }
    }

    private void EnqueueIncoming(InMemoryStream stream, bool atFront)
    {
        var pendingAccept = _pendingAccepts.Find(a => a.Direction == stream.Direction);
        if (pendingAccept is not null)
        {
            _pendingAccepts.Remove(pendingAccept);
            pendingAccept.Result.TrySetResult(stream);
        }
        else
        {
            _incomingStreams.Insert(atFront ? 0 : _incomingStreams.Count, stream);
        }
    }

    internal void ThrowIfClosed()
    {
        if (CloseInfo is not null)
            throw CreateClosedException();
    }

    private sealed record PendingAccept(TransportStreamDirection Direction, Completion<ITransportStream> Result);
}
