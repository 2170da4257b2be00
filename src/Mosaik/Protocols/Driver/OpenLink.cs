using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Unicode;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;
using Mosaik.Networking.Transport;
using Mosaik.Waiting;

namespace Mosaik.Protocols.Driver;

/// <summary>A link in the hands of an application, which sends, receives and closes from any task and at any time.</summary>
/// <remarks>The buffers of the link go back when it is disposed and the last call has left it.</remarks>
internal sealed class OpenLink : IAsyncDisposable
{
    private const int MaxReasonBytes = 256;

    private readonly Lock _lock = new();
    private readonly ProtocolsSubsystem _room;
    private readonly Link _link;
    private readonly TimeSpan _drainTimeout;
    private readonly Mailbox<bool> _sender; // who is in it may write; the others wait in line
    private int _users = 1; // calls under way, and the owner until it disposes
    private bool _isDisposed;
    private bool _isReceiving;
    private bool _isDraining;
    private volatile bool _isClosing;

    public OpenLink(ProtocolsSubsystem room, Link link, int maxPayload, TimeSpan drainTimeout)
    {
        (_room, _link, _drainTimeout) = (room, link, drainTimeout);
        _sender = new Mailbox<bool>(1, room.Scheduler);
        link.Sender.MaxPayload = maxPayload;
    }

    public ITransportConnection Connection => _link.Connection;

    /// <summary>A reason as it fits into the packet that closes.</summary>
    public static string Shorten(string reason)
    {
        Span<byte> bytes = stackalloc byte[MaxReasonBytes];
        Utf8.FromUtf16(reason, bytes, out _, out var written);
        return Encoding.UTF8.GetString(bytes[..written]);
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder))]
    public async ValueTask SendAsync<T>(T message, IFrameCodec<T> codec, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        Enter(LinkPhase.Send);
        try
        {
            if (_isClosing)
                throw Ended(LinkPhase.Send);
            await _sender.PostAsync(true, cancellationToken).ConfigureAwait(false);
            try
            {
                await _link.SendAsync(message, codec, cancellationToken).ConfigureAwait(false);
            }
            finally
            {
                _sender.TryRead(out _);
            }
        }
        finally
        {
            await LeaveAsync().ConfigureAwait(false);
        }
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public async ValueTask<T> ReceiveAsync<T>(IFrameCodec<T> codec, CancellationToken cancellationToken)
    {
        var isDraining = Enter(LinkPhase.Receive);
        try
        {
            if (isDraining)
            {
                await CloseAsync(CloseCode.GracefulShutdown, "").ConfigureAwait(false);
                throw Ended(LinkPhase.Receive);
            }

            var payload = await _link.ReceiveAsync(cancellationToken).ConfigureAwait(false);
            try
            {
                return _link.Receiver.Decode(payload, codec);
            }
            finally
            {
                _link.Receiver.ReleasePayload();
            }
        }
        finally
        {
            lock (_lock)
                _isReceiving = false;
            await LeaveAsync().ConfigureAwait(false);
        }
    }

    /// <summary>Whether receiving has failed because an end is done, and nothing is lost that this end wanted.</summary>
    public bool IsOrderly(LinkException end) => end.Kind is LinkErrorKind.Io or LinkErrorKind.AlreadyClosed
        && Connection.CloseInfo is { Kind: TransportCloseKind.Application } info
        && (info.IsRemote ? info.Code == CloseCode.Success && _link.Receiver.Buffered == 0 : _isClosing);

    /// <summary>Closes with 204 when the application next wants a message, or now if it waits for one.</summary>
    public async ValueTask DrainAsync()
    {
        lock (_lock)
        {
            _isDraining = true;
            if (!_isReceiving)
                return;
        }

        await CloseAsync(CloseCode.GracefulShutdown, "").ConfigureAwait(false);
    }

    /// <summary>Closes behind the messages that wait in line.</summary>
    /// <returns>Whether the peer has them all.</returns>
    public async ValueTask<bool> CloseAsync(CloseCode code, string reason)
    {
        if (Connection.CloseInfo is not null)
            return false;
        _isClosing = true;
        var (hasTurn, hasArrived) = (false, false);
        using var deadline = new Deadline(_room.Time, _drainTimeout, "Closing", Connection.RemoteId);
        try
        {
            hasTurn = await _sender.PostAsync(true, deadline.Token).ConfigureAwait(false);
            await _link.WaitAllAcknowledgedAsync(deadline.Token).ConfigureAwait(false);
            hasArrived = true;
        }
        catch (OperationCanceledException) when (deadline.IsExpired)
        {
            // The peer must not take a part for the whole.
            if (code == CloseCode.Success)
                (code, reason) = (CloseCode.Cancelled, "the last messages were not taken in time");
        }
        catch (Exception e) when (e is LinkException or NetworkClosedException or OperationCanceledException)
        {
            // It has ended meanwhile, which the result says.
        }

        await Connection.CloseAsync(code, reason.Length == 0 ? code.Name : Shorten(reason)).ConfigureAwait(false);
        if (hasTurn)
            _sender.TryRead(out _);
        return hasArrived;
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        bool isDraining;
        lock (_lock)
        {
            if (_isDisposed)
                return;
            (_isDisposed, isDraining) = (true, _isDraining);
        }

        await CloseAsync(isDraining ? CloseCode.GracefulShutdown : CloseCode.Success, "").ConfigureAwait(false);
        await LeaveAsync().ConfigureAwait(false);
    }

    /// <returns>Whether the link is to end before the next message.</returns>
    private bool Enter(LinkPhase phase)
    {
        lock (_lock)
        {
            if (_users > 0)
            {
                if (phase == LinkPhase.Receive && _isReceiving)
                    throw new InvalidOperationException(
                        "A link allows only one receive at a time. Await the pending receive before starting another.");
                _isReceiving |= phase == LinkPhase.Receive;
                _users++;
                return _isDraining;
            }
        }

        throw Ended(phase);
    }

    private ValueTask LeaveAsync()
    {
        lock (_lock)
        {
            if (--_users > 0)
                return default;
        }

        return _link.DisposeAsync();
    }

    private LinkException Ended(LinkPhase phase)
    {
        var (peer, info) = (Connection.RemoteId, Connection.CloseInfo);
        var how = info is null ? "is being closed" : $"was {info}";
        return new LinkException(phase, LinkErrorKind.AlreadyClosed, peer, $"The link to {peer:N} {how}.", info?.RemoteCode);
    }
}
