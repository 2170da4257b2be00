using System.Net;
using Mosaik.Quic.Paths;
using Mosaik.Quic.Recovery;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Connection;

/// <summary>
/// The local and remote connection ids of one path. The local ids are registered with the endpoint for routing. The current remote id's
/// reset token is also registered, so that the endpoint can detect stateless resets (RFC 9000 §5.1, §10.3).
/// </summary>
internal sealed class ConnectionIds
{
    private readonly IConnectionOwner _owner; // the endpoint
    private readonly QuicConnectionCore _connection;
    private StatelessResetToken? _registeredToken;
    private bool _isActive;

    /// <summary>Issues the first local id.</summary>
    public ConnectionIds(IConnectionOwner owner, QuicConnectionCore connection, in ConnectionId firstRemoteId)
    {
        _owner = owner;
        _connection = connection;
        InitialLocalId = ConnectionId.FromUInt64(owner.IssueConnectionId(connection));
        Local = new LocalConnectionIds(InitialLocalId);
        Remote = new RemoteConnectionIds(firstRemoteId);
        _isActive = true;
    }

    private ConnectionIds(ConnectionIds firstPathIds, uint pathId)
    {
        _owner = firstPathIds._owner;
        _connection = firstPathIds._connection;
        Local = new LocalConnectionIds(pathId);
        Remote = new RemoteConnectionIds(pathId);
    }

    public ConnectionId InitialLocalId { get; }

    /// <summary>The ids issued to the peer.</summary>
    public LocalConnectionIds Local { get; }

    /// <summary>The ids issued by the peer.</summary>
    public RemoteConnectionIds Remote { get; }

    public bool HasPendingFrames => Local.HasPendingFrames || Remote.HasPendingFrames;

    /// <summary>Creates an empty set for another path. It registers no reset token until <see cref="Activate"/>.</summary>
    public ConnectionIds CreateForPath(uint pathId) => new(this, pathId);

    /// <summary>
    /// Registers the peer's reset token. Call before sending on the path, because the peer may respond with a stateless reset.
    /// </summary>
    public void Activate()
    {
        _isActive = true;
        RegisterPeerToken();
    }

    /// <summary>Removes all local ids from the endpoint's routing table.</summary>
    public void RetireAll()
    {
        for (var i = 0; i < Local.Count; i++)
            _owner.RetireConnectionId(Local[i].AsUInt64);
    }

    /// <summary>Returns the reset token for the first local id, which is sent in the transport parameters.</summary>
    public ReadOnlyMemory<byte> GetInitialResetToken() => _owner.GetResetToken(InitialLocalId.AsUInt64).Bytes.ToArray();

    /// <summary>Stores the initial reset token from the server's transport parameters.</summary>
    public void ApplyPeerParameters(TransportParameters peer)
    {
        if (peer.StatelessResetToken.IsEmpty)
            return;
        Remote.SetInitialResetToken(peer.StatelessResetToken.Span);
        RegisterPeerToken();
    }

    /// <summary>Issues ids up to the peer's limit. Called when the handshake completes.</summary>
    public void BeginIssuing(ulong peerLimit)
    {
        Local.SetPeerLimit(peerLimit);
        IssueMissingIds();
    }

    public QuicError? OnNewConnectionId(in Frame frame)
    {
        if (Remote.OnNewConnectionId(frame.SequenceNumber, frame.RetirePriorTo, frame.ConnectionId, frame.StatelessResetToken) is { } error)
            return error;
        // A client's first id has no reset token. Switch to an id that has a token, so that the server can detect a client restart.
        if (Remote.CurrentResetToken is null)
            Remote.TrySwitch();
        RegisterPeerToken();
        return null;
    }

    public QuicError? OnRetireConnectionId(in IncomingPacket packet, in Frame frame)
    {
        var error = Local.OnRetired(frame.SequenceNumber, packet.Header.DestinationConnectionId, out var retiredId);
        if (retiredId is { } id)
        {
            _owner.RetireConnectionId(id.AsUInt64);
            IssueMissingIds();
        }
        return error;
    }

    /// <summary>Switches to another remote id, if one is available.</summary>
    public void SwitchRemoteId()
    {
        if (Remote.TrySwitch())
            RegisterPeerToken();
    }

    /// <summary>Selects the remote id to use with the new peer address. Returns false if no id is available.</summary>
    public bool TryMigrate(IPEndPoint from, IPEndPoint to)
    {
        if (!Remote.TryMigrate(from, to))
            return false;
        RegisterPeerToken();
        return true;
    }

    public bool IsStatelessReset(ReadOnlySpan<byte> datagram) =>
        datagram.Length >= StatelessResetToken.MinDatagramLength && Remote.IsStatelessReset(datagram);

    public void WriteFrames(ref FrameWriter writer, ref SentFrameList frames)
    {
        if (Local.HasPendingFrames)
            Local.WriteFrames(ref writer, ref frames);
        if (Remote.HasPendingFrames)
            Remote.WriteFrames(ref writer, ref frames);
    }

    public void UnregisterPeerToken()
    {
        if (_registeredToken is { } oldToken)
            _owner.RemovePeerResetToken(_connection, oldToken);
        _registeredToken = null;
    }

    private void IssueMissingIds()
    {
        while (Local.MissingCount > 0)
        {
            var id = _owner.IssueConnectionId(_connection);
            Local.Add(ConnectionId.FromUInt64(id), _owner.GetResetToken(id));
        }
    }

    /// <summary>Registers only the token of the current remote id (RFC 9000 §10.3.1).</summary>
    private void RegisterPeerToken()
    {
        var token = _isActive ? Remote.CurrentResetToken : null;
        if (token is { } currentToken && _registeredToken is { } registeredToken && currentToken.Equals(registeredToken))
            return;
        UnregisterPeerToken();
        if (token is not { } newToken)
            return;
        _registeredToken = newToken;
        _owner.AddPeerResetToken(_connection, newToken);
    }
}
