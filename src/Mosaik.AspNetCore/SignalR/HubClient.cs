using Microsoft.AspNetCore.SignalR;
using Microsoft.Extensions.Logging;

namespace Mosaik.AspNetCore.SignalR;

/// <summary>A connection of this server. Nobody waits for it: one that falls too far behind is disconnected.</summary>
internal sealed class HubClient(HubConnectionContext connection, long maxBytes, ILogger logger)
{
    /// <summary>What a write that waits takes besides its message.</summary>
    private const int Overhead = 256;

    private long _waitingBytes;
    private int _isDropped;
    private bool _hasToldOfProtocol;

    public HubConnectionContext Connection => connection;

    public string Id => connection.ConnectionId;

    /// <summary>As it was when the connection began.</summary>
    public string? User { get; } = connection.UserIdentifier is { } user ? HubNames.Canonical(user) : null;

    /// <summary>Under the lock of all clients.</summary>
    public HashSet<string> Groups { get; } = new(StringComparer.Ordinal);

    /// <summary>Writes a message behind the earlier ones; the connection keeps their order.</summary>
    /// <returns>False if it will not get it.</returns>
    public bool Post(SerializedHubMessage message, HubPayload[] payloads)
    {
        if (Volatile.Read(ref _isDropped) != 0 || SizeOf(payloads) is not { } size)
            return false;
        if (Volatile.Read(ref _waitingBytes) > maxBytes)
        {
            Drop();
            return false;
        }

        var write = connection.WriteAsync(message, CancellationToken.None);
        if (!write.IsCompletedSuccessfully)
            _ = CountAsync(write, size + Overhead);
        return true;
    }

    private int? SizeOf(HubPayload[] payloads)
    {
        // A connection has no protocol before its handshake. Its own WriteAsync decides what happens then.
        if (connection.Protocol is not { } protocol)
            return 0;
        foreach (var payload in payloads)
        {
            if (payload.Protocol == protocol.Name)
                return payload.Bytes.Length;
        }

        if (!_hasToldOfProtocol)
            SignalRLog.ProtocolMissing(logger, Id, protocol.Name);
        _hasToldOfProtocol = true;
        return null;
    }

    private async Task CountAsync(ValueTask write, long bytes)
    {
        Interlocked.Add(ref _waitingBytes, bytes);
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
            Interlocked.Add(ref _waitingBytes, -bytes);
        }
    }

    private void Drop()
    {
        if (Interlocked.Exchange(ref _isDropped, 1) != 0)
            return;
        SignalRLog.TooSlow(logger, Id, maxBytes);
        connection.Abort();
    }
}
