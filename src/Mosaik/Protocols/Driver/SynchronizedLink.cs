using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Unicode;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;
using Mosaik.Networking.Transport;
using Mosaik.Waiting;

namespace Mosaik.Protocols.Driver;

/// <summary>A thread-safe wrapper that lets an application send, receive and close a link from any task at any time.</summary>
/// <remarks>The link's buffers are released once it is disposed and the last pending call has returned.</remarks>
internal sealed class SynchronizedLink : IAsyncDisposable
{
    private const int MaxReasonBytes = 256;

    private readonly Lock _lock = new();
    private readonly ProtocolsSubsystem _subsystem;
    private readonly Link _link;
    private readonly TimeSpan _closeTimeout; // how long a close waits for the peer to acknowledge the sent messages
    private readonly Mailbox<bool> _sendLock; // a one-slot mailbox, used as an async FIFO lock
    private int _referenceCount = 1; // pending calls, plus one for the owner until it disposes
    private bool _isDisposed;
    private bool _isReceiving;
    private bool _isDraining; // set by DrainAsync: the application may finish its current message, but receives no more
    private volatile bool _isClosing;

    public SynchronizedLink(ProtocolsSubsystem subsystem, Link link, int maxPayload, TimeSpan drainTimeout)
    {
        (_subsystem, _link, _closeTimeout) = (subsystem, link, drainTimeout);
        _sendLock = new Mailbox<bool>(1, subsystem.Scheduler);
        link.Sender.MaxPayload = maxPayload;
    }

    public ITransportConnection Connection => _link.Connection;

    /// <summary>Truncates a close reason so that it fits in the close packet.</summary>
    public static string TruncateReason(string reason)
    {
        Span<byte> bytes = stackalloc byte[MaxReasonBytes];
        Utf8.FromUtf16(reason, bytes, out _, out var written);
        return Encoding.UTF8.GetString(bytes[..written]);
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder))]
    public async ValueTask SendAsync<T>(T message, IFrameCodec<T> codec, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        BeginOperation(LinkPhase.Send);
        try
        {
            if (_isClosing)
                throw CreateClosedException(LinkPhase.Send);
            await _sendLock.PostAsync(true, cancellationToken).ConfigureAwait(false);
            try
            {
                await _link.SendAsync(message, codec, cancellationToken).ConfigureAwait(false);
            }
            finally
            {
                _sendLock.TryRead(out _);
            }
        }
        finally
        {
            await ReleaseReferenceAsync().ConfigureAwait(false);
        }
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public async ValueTask<T> ReceiveAsync<T>(IFrameCodec<T> codec, CancellationToken cancellationToken)
    {
        var isDraining = BeginOperation(LinkPhase.Receive);
        try
        {
            if (isDraining)
            {
                await CloseAsync(CloseCode.GracefulShutdown, "").ConfigureAwait(false);
                throw CreateClosedException(LinkPhase.Receive);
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
            await ReleaseReferenceAsync().ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Returns whether a receive failed only because the link was closed gracefully: either by this node, or by the peer with no partial
    /// message outstanding.
    /// </summary>
    public bool IsGracefulClose(LinkException error) => error.Kind is LinkErrorKind.Io or LinkErrorKind.AlreadyClosed
        && Connection.CloseInfo is { Kind: TransportCloseKind.Application } info
        && (info.IsRemote ? info.Code == CloseCode.Success && _link.Receiver.BufferedBytes == 0 : _isClosing);

    /// <summary>Closes with code 204 (GracefulShutdown) at the application's next receive, or immediately if a receive is pending.</summary>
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

    /// <summary>Closes after the queued messages have been sent.</summary>
    /// <returns>True if the peer acknowledged all messages.</returns>
    public async ValueTask<bool> CloseAsync(CloseCode code, string reason)
    {
        if (Connection.CloseInfo is not null)
            return false;
        _isClosing = true;
        var holdsLock = false;
        var isAcknowledged = false;
        using var deadline = new Deadline(_subsystem.Time, _closeTimeout, "Closing", Connection.RemoteId);
        try
        {
            holdsLock = await _sendLock.PostAsync(true, deadline.Token).ConfigureAwait(false);
            await _link.WaitAllAcknowledgedAsync(deadline.Token).ConfigureAwait(false);
            isAcknowledged = true;
        }
        catch (OperationCanceledException) when (deadline.IsExpired)
        {
            // Do not report success, or the peer would treat incomplete data as complete.
            if (code == CloseCode.Success)
                (code, reason) = (CloseCode.Cancelled, "the last messages were not acknowledged in time");
        }
        catch (Exception e) when (e is LinkException or NetworkClosedException or OperationCanceledException)
        {
            // The link closed meanwhile, so the result is false.
        }

        await Connection.CloseAsync(code, reason.Length == 0 ? code.Name : TruncateReason(reason)).ConfigureAwait(false);
        if (holdsLock)
            _sendLock.TryRead(out _);
        return isAcknowledged;
    }

    public async ValueTask DisposeAsync()
    {
        bool isDraining;
        lock (_lock)
        {
            if (_isDisposed)
                return;
            _isDisposed = true;
            isDraining = _isDraining;
        }

        await CloseAsync(isDraining ? CloseCode.GracefulShutdown : CloseCode.Success, "").ConfigureAwait(false);
        await ReleaseReferenceAsync().ConfigureAwait(false);
    }

    /// <returns>True if the link is draining and must close before the next message.</returns>
    private bool BeginOperation(LinkPhase phase)
    {
        lock (_lock)
        {
            if (_referenceCount > 0) // otherwise, the link's buffers have been released
            {
                if (phase == LinkPhase.Receive && _isReceiving)
                    throw new InvalidOperationException(
                        "A link allows only one receive at a time. Await the pending receive before starting another.");
                _isReceiving |= phase == LinkPhase.Receive;
                _referenceCount++;
                return _isDraining;
            }
        }

        throw CreateClosedException(phase);
    }

    private ValueTask ReleaseReferenceAsync()
    {
        lock (_lock)
        {
            if (--_referenceCount > 0)
                return default;
        }

        return _link.DisposeAsync();
    }

    private LinkException CreateClosedException(LinkPhase phase)
    {
        var (peer, info) = (Connection.RemoteId, Connection.CloseInfo);
        var closeDescription = info is null ? "is being closed" : $"was {info}";
        return new LinkException(phase, LinkErrorKind.AlreadyClosed, peer, $"The link to {peer:N} {closeDescription}.", info?.RemoteCode);
    }
}
