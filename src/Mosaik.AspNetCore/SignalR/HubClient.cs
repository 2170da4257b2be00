using Microsoft.AspNetCore.SignalR;
using Microsoft.Extensions.Logging;

namespace Mosaik.AspNetCore.SignalR;

/// <summary>A client connection on this server. Senders never wait for it, and a client that falls too far behind is disconnected.</summary>
internal sealed class HubClient(HubConnectionContext connection, long maxBytes, ILogger logger)
{
    /// <summary>The memory overhead of a pending write, in bytes, excluding the message.</summary>
    private const int WriteOverheadBytes = 256;

    private long _pendingBytes;
    private int _isDisconnected;
    private bool _hasLoggedMissingProtocol;

    public HubConnectionContext Connection => connection;

    public string Id => connection.ConnectionId;

    /// <summary>The user id at the time when the connection was opened.</summary>
    public string? User { get; } = connection.UserIdentifier is { } user ? HubNames.Normalize(user) : null;

    /// <summary>The client's groups, guarded by the lock of <see cref="HubClients"/>.</summary>
    public HashSet<string> Groups { get; } = new(StringComparer.Ordinal);

    /// <summary>
    /// Queues a message, preserving order. <paramref name="payloads"/> is the same message in each hub protocol, and gives its size.
    /// </summary>
    /// <returns>False if the client will not receive the message.</returns>
    public bool Post(SerializedHubMessage message, HubPayload[] payloads)
    {
        if (Volatile.Read(ref _isDisconnected) != 0 || FindPayloadSize(payloads) is not { } size)
            return false;
        if (Volatile.Read(ref _pendingBytes) > maxBytes)
        {
            DisconnectSlowClient();
            return false;
        }

        var write = connection.WriteAsync(message, CancellationToken.None);
        if (!write.IsCompletedSuccessfully)
            _ = TrackWriteAsync(write, size + WriteOverheadBytes);
        return true;
    }

    private int? FindPayloadSize(HubPayload[] payloads)
    {
        // A connection has no protocol before its handshake. Leave that case to HubConnectionContext.WriteAsync.
        if (connection.Protocol is not { } protocol)
            return 0;
        foreach (var payload in payloads)
        {
            if (payload.Protocol == protocol.Name)
                return payload.Bytes.Length;
        }

        if (!_hasLoggedMissingProtocol)
            SignalRLog.ProtocolMissing(logger, Id, protocol.Name);
        _hasLoggedMissingProtocol = true;
        return null;
    }

    private async Task TrackWriteAsync(ValueTask write, long bytes)
    {
        Interlocked.Add(ref _pendingBytes, bytes);
        try
        {
            await write.ConfigureAwait(false);
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            SignalRLog.WriteFailed(logger, error, Id);
        }
        finally
        {
            Interlocked.Add(ref _pendingBytes, -bytes);
        }
    }

    private void DisconnectSlowClient()
    {
        if (Interlocked.Exchange(ref _isDisconnected, 1) != 0)
            return;
        SignalRLog.TooSlow(logger, Id, maxBytes);
        connection.Abort();
    }
}
