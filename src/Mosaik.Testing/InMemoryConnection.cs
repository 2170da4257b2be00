using System.Net;
using System.Security.Cryptography;
using Mosaik.Networking;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Testing;

/// <summary>One side of an in-memory connection.</summary>
internal sealed class InMemoryConnection : ITransportConnection
{
    private const int StreamsPerDirection = 100;

    /// <summary>The duration of the closing state: about three probe timeouts (RFC 9000 §10.2).</summary>
    private static readonly TimeSpan ClosingTime = TimeSpan.FromSeconds(1);

    private readonly InMemoryTransportNetwork _network;
    private readonly byte[] _secret;
    private readonly Completion<TransportCloseInfo> _closed;
    private readonly List<InMemoryStream> _streams = [];
    private readonly List<InMemoryStream> _incoming = [];
    private readonly List<Acceptor> _acceptors = [];
    private readonly List<(TransportStreamDirection Direction, Completion<bool> Turn)> _openers = [];
    private readonly int[] _openCount = new int[2];
    private readonly int[] _openLimit = [StreamsPerDirection, StreamsPerDirection];
    private long _nextStream;
    private bool _silent;
    private int _silence;
    private long _endedAt;

    internal InMemoryConnection(
        InMemoryTransportNetwork network,
        InMemoryTransport transport,
        InMemoryTransport remote,
        long id,
        string alpn,
        bool isDialler,
        byte[] secret)
    {
        _network = network;
        _secret = secret;
        Transport = transport;
        Remote = remote;
        Id = id;
        Alpn = alpn;
        IsDialler = isDialler;
        _closed = new Completion<TransportCloseInfo>(transport.Options.Scheduler);
        _nextStream = isDialler ? 0 : 1;
    }

    public long Id { get; }

    public PeerId RemoteId => Remote.LocalId;

    public string Alpn { get; }

    public bool IsDialler { get; }

    public IPEndPoint RemoteEndPoint => Remote.EndPoint;

    public TimeSpan? Rtt
    {
        get
        {
            var (near, far) = (Transport.EndPoint.Address, Remote.EndPoint.Address);
            return _network.Links.Get(near, far).MinLatency + _network.Links.Get(far, near).MinLatency;
        }
    }

    public TransportCloseInfo? CloseInfo { get; private set; }

    internal InMemoryTransportNetwork Network => _network;

    internal InMemoryTransport Transport { get; }

    internal InMemoryTransport Remote { get; }

    /// <summary>The node in the network's connection list. It allows O(1) removal, which matters in large simulations.</summary>
    internal LinkedListNode<InMemoryConnection>? Registration { get; set; }

    /// <summary>The node in the transport's connection list.</summary>
    internal LinkedListNode<InMemoryConnection>? OwnRegistration { get; set; }

    /// <summary>The peer's side of this connection.</summary>
    internal InMemoryConnection Other { get; set; } = null!; // set by the network right after it creates both sides

    public async ValueTask<ITransportStream> OpenStreamAsync(
        TransportStreamDirection direction, CancellationToken cancellationToken = default)
    {
        cancellationToken.ThrowIfCancellationRequested();
        Completion<bool> turn;
        lock (_network.Lock)
        {
            ThrowIfClosed();
            if (_openCount[(int)direction] < _openLimit[(int)direction])
            {
                _openCount[(int)direction]++;
                return Open(direction);
            }

            turn = new Completion<bool>(Transport.Options.Scheduler);
            _openers.Add((direction, turn));
        }

        try
        {
            await turn.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            lock (_network.Lock)
            {
                if (_openers.RemoveAll(o => ReferenceEquals(o.Turn, turn)) == 0)
                    GivePlaceBack(direction); // a slot was already granted: pass it to the next waiter
            }

            throw;
        }

        lock (_network.Lock)
        {
            ThrowIfClosed();
            return Open(direction);
        }
    }

    public async ValueTask<ITransportStream> AcceptStreamAsync(
        TransportStreamDirection direction, CancellationToken cancellationToken = default)
    {
        cancellationToken.ThrowIfCancellationRequested();
        Acceptor acceptor;
        lock (_network.Lock)
        {
            var waiting = _incoming.Find(s => s.Direction == direction);
            if (waiting is not null)
            {
                _incoming.Remove(waiting);
                return waiting;
            }

            ThrowIfClosed();
            acceptor = new Acceptor(direction, new Completion<ITransportStream>(Transport.Options.Scheduler));
            _acceptors.Add(acceptor);
        }

        try
        {
            return await acceptor.Result.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            lock (_network.Lock)
            {
                _acceptors.Remove(acceptor);
                if (acceptor.Result.TryGetResult(out var stream))
                    Offer((InMemoryStream)stream!, first: true); // arrived during cancellation: keep it for the next caller
            }

            throw;
        }
    }

    public void AllowStreams(TransportStreamDirection direction, int count)
    {
        lock (_network.Lock)
        {
            if (CloseInfo is not null)
                return;
            _network.Deliver(this, () =>
            {
                Other._openLimit[(int)direction] = Math.Max(Other._openLimit[(int)direction], count);
                Other.LetNextOpen(direction);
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
        lock (_network.Lock)
        {
            if (CloseInfo is not null)
                return;

            // The close is repeated only in response to further data from the peer, so a partition loses it.
            var far = Other;
            if (_network.TryPass(Transport.EndPoint.Address, Remote.EndPoint.Address, out var latency))
            {
                _network.Actions.After(latency, () =>
                {
                    lock (_network.Lock)
                    {
                        if (_network.Links.IsBlocked(Transport.EndPoint.Address, Remote.EndPoint.Address))
                            far.WatchSilence();
                        else
                            far.End(new TransportCloseInfo(TransportCloseKind.Application, true, code, reason));
                    }
                });
            }

            End(new TransportCloseInfo(TransportCloseKind.Application, false, code, reason));
            far.WatchSilence();
        }
    }

    public ValueTask<TransportCloseInfo> WaitClosedAsync(CancellationToken cancellationToken = default) =>
        _closed.WaitAsync(cancellationToken);

    public void ExportKeyingMaterial(ReadOnlySpan<byte> label, ReadOnlySpan<byte> context, Span<byte> output)
    {
        if (label.Length is 0 or > 249)
            throw new ArgumentException("The label must be 1 to 249 bytes long.", nameof(label));
        byte[] info = [(byte)label.Length, .. label, .. context];
        HKDF.Expand(HashAlgorithmName.SHA256, _secret, output, info);
    }

    /// <summary>Simulates a crash: closes this side without notifying the peer.</summary>
    internal void EndSilently()
    {
        lock (_network.Lock)
        {
            End(new TransportCloseInfo(TransportCloseKind.Local, false, CloseCode.None, "the transport was aborted"));
            Other.WatchSilence();
        }
    }

    /// <summary>
    /// Starts the idle timer if the link from the peer is blocked or the peer has closed, and stops it otherwise. The caller must hold the
    /// network's lock.
    /// </summary>
    internal void WatchSilence()
    {
        if (CloseInfo is not null)
            return;
        var silent = Other.CloseInfo is not null
            || _network.Links.IsBlocked(Remote.EndPoint.Address, Transport.EndPoint.Address);
        if (silent == _silent)
            return;
        _silent = silent;
        var silence = ++_silence;
        if (!silent)
            return;
        _network.Actions.After(InMemoryTransportNetwork.IdleTimeout, () =>
        {
            lock (_network.Lock)
            {
                if (silence != _silence || CloseInfo is not null)
                    return;
                End(new TransportCloseInfo(TransportCloseKind.TimedOut, false, CloseCode.None,
                    "nothing was received from the peer"));
                Other.WatchSilence();
            }
        });
    }

    /// <summary>
    /// Responds to data that arrives after this side has closed, provided that the node is running or has restarted. The response repeats
    /// the close during <see cref="ClosingTime"/>, and is a stateless reset afterwards. The caller must hold the network's lock.
    /// </summary>
    internal void AnswerWithEnd()
    {
        var (near, far) = (Transport.EndPoint.Address, Remote.EndPoint.Address);
        if (Other.CloseInfo is not null || _network.Find(Transport.EndPoint)?.LocalId != Transport.LocalId
            || !_network.TryPass(near, far, out var latency))
            return;
        var answer = CloseInfo is { Kind: TransportCloseKind.Application, IsRemote: false } own
            && _network.Find(Transport.EndPoint) == Transport
            && Transport.Options.TimeProvider.GetElapsedTime(_endedAt) < ClosingTime
                ? own with { IsRemote = true }
                : new TransportCloseInfo(TransportCloseKind.Reset, true, CloseCode.None, "");
        _network.Actions.After(latency, () =>
        {
            lock (_network.Lock)
            {
                if (!_network.Links.IsBlocked(near, far))
                    Other.End(answer);
            }
        });
    }

    /// <summary>Called when the first message of a stream that the peer opened arrives.</summary>
    internal void Announce(InMemoryStream stream) => Offer(stream, first: false);

    /// <summary>Called when both directions of a stream are closed.</summary>
    internal void OnStreamEnded(InMemoryStream stream)
    {
        _streams.Remove(stream);
        if (!stream.IsLocal || CloseInfo is not null)
            return;
        GivePlaceBack(stream.Direction);
    }

    internal TransportException Closed() => new(
        CloseInfo is { Kind: TransportCloseKind.Local } ? TransportErrorKind.TransportClosed : TransportErrorKind.ConnectionClosed,
        $"The connection to {RemoteId:S} was {CloseInfo}.",
        CloseInfo);

    private void End(TransportCloseInfo info)
    {
        if (CloseInfo is not null)
            return;
        CloseInfo = info;
        _endedAt = Transport.Options.TimeProvider.GetTimestamp();
        _silence++;
        _network.Forget(this);
        foreach (var stream in _streams)
            stream.OnConnectionEnded();
        foreach (var acceptor in _acceptors)
            acceptor.Result.TrySetException(Closed());
        _acceptors.Clear();
        foreach (var (_, turn) in _openers)
            turn.TrySetResult(false); // OpenStreamAsync then sees the close and throws
        _openers.Clear();
        _closed.TrySetResult(info);
    }

    private InMemoryStream Open(TransportStreamDirection direction)
    {
        var stream = new InMemoryStream(_network, this, _nextStream, direction, isLocal: true);
        var far = new InMemoryStream(_network, Other, _nextStream, direction, isLocal: false) { Other = stream };
        stream.Other = far;
        _nextStream += 2;
        _streams.Add(stream);
        Other._streams.Add(far);
        return stream;
    }

    private void GivePlaceBack(TransportStreamDirection direction)
    {
        _openCount[(int)direction]--;
        LetNextOpen(direction);
    }

    private void LetNextOpen(TransportStreamDirection direction)
    {
        while (_openCount[(int)direction] < _openLimit[(int)direction] && _openers.FindIndex(o => o.Direction == direction) is >= 0 and var next)
        {
            var turn = _openers[next].Turn;
            _openers.RemoveAt(next);
            _openCount[(int)direction]++;
            turn.TrySetResult(true);
        }
    }

    private void Offer(InMemoryStream stream, bool first)
    {
        var acceptor = _acceptors.Find(a => a.Direction == stream.Direction);
        if (acceptor is not null)
        {
            _acceptors.Remove(acceptor);
            acceptor.Result.TrySetResult(stream);
        }
        else
        {
            _incoming.Insert(first ? 0 : _incoming.Count, stream);
        }
    }

    private void ThrowIfClosed()
    {
        if (CloseInfo is not null)
            throw Closed();
    }

    private sealed record Acceptor(TransportStreamDirection Direction, Completion<ITransportStream> Result);
}
