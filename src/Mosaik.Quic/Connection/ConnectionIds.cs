using System.Net;
using Mosaik.Quic.Paths;
using Mosaik.Quic.Recovery;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Connection;

/// <summary>
/// The ids of both ends, and what the endpoint has to know of them: ours lead to the connection, and the token of the peer's id
/// in use resets it (RFC 9000 §5.1, §10.3). With multipath each path has its own.
/// </summary>
internal sealed class ConnectionIds
{
    private readonly IConnectionOwner _owner;
    private readonly QuicConnectionCore _connection;
    private StatelessResetToken? _registeredToken;
    private bool _isInUse;

    /// <summary>Makes our first id.</summary>
    public ConnectionIds(IConnectionOwner owner, QuicConnectionCore connection, in ConnectionId firstRemote)
    {
        _owner = owner;
        _connection = connection;
        LocalInitial = ConnectionId.FromUInt64(owner.IssueConnectionId(connection));
        Local = new LocalConnectionIds(LocalInitial);
        Remote = new RemoteConnectionIds(firstRemote);
        _isInUse = true;
    }

    private ConnectionIds(ConnectionIds first, uint path)
    {
        _owner = first._owner;
        _connection = first._connection;
        Local = new LocalConnectionIds(path);
        Remote = new RemoteConnectionIds(path);
    }

    /// <summary>Our first id.</summary>
    public ConnectionId LocalInitial { get; }

    /// <summary>Those we gave to the peer.</summary>
    public LocalConnectionIds Local { get; }

    /// <summary>Those it gave to us.</summary>
    public RemoteConnectionIds Remote { get; }

    /// <summary>Whether NEW_CONNECTION_ID or RETIRE_CONNECTION_ID frames wait to be written.</summary>
    public bool HasPendingFrames => Local.HasPendingFrames || Remote.HasPendingFrames;

    /// <summary>Those of another path of the same connection: none yet, and not in use before <see cref="BeginUse"/>.</summary>
    public ConnectionIds ForPath(uint path) => new(this, path);

    /// <summary>Packets are sent on the path from now on, so the peer may answer them with a reset.</summary>
    public void BeginUse()
    {
        _isInUse = true;
        RegisterPeerToken();
    }

    /// <summary>Ours lead to the connection no longer.</summary>
    public void RetireAll()
    {
        for (var i = 0; i < Local.Count; i++)
            _owner.RetireConnectionId(Local[i].AsUInt64);
    }

    /// <summary>The reset token of our first id, as the transport parameters carry it.</summary>
    public ReadOnlyMemory<byte> InitialResetToken()
    {
        var token = new byte[StatelessResetToken.Length];
        _owner.GetResetToken(LocalInitial.AsUInt64).CopyTo(token);
        return token;
    }

    /// <summary>A server's parameters have the reset token of its first id.</summary>
    public void ApplyPeerParameters(TransportParameters peer)
    {
        if (peer.StatelessResetToken.IsEmpty)
            return;
        Remote.SetInitialResetToken(peer.StatelessResetToken.Span);
        RegisterPeerToken();
    }

    /// <summary>The handshake is complete: the peer gets as many ids as it stores.</summary>
    public void BeginIssuing(ulong peerLimit)
    {
        Local.SetPeerLimit(peerLimit);
        IssueMissing();
    }

    /// <summary>NEW_CONNECTION_ID.</summary>
    public QuicError? OnNewConnectionId(in Frame frame)
    {
        if (Remote.OnNewConnectionId(frame.SequenceNumber, frame.RetirePriorTo, frame.ConnectionId, frame.StatelessResetToken) is { } error)
            return error;
        // A client's first id has no reset token: on it a server would not learn that the client was restarted.
        if (Remote.CurrentResetToken is null)
            Remote.TrySwitch();
        RegisterPeerToken();
        return null;
    }

    /// <summary>RETIRE_CONNECTION_ID.</summary>
    public QuicError? OnRetireConnectionId(in IncomingPacket packet, in Frame frame)
    {
        var error = Local.OnRetired(frame.SequenceNumber, packet.Header.DestinationConnectionId, out var retired);
        if (retired is { } id)
        {
            _owner.RetireConnectionId(id.AsUInt64);
            IssueMissing();
        }
        return error;
    }

    /// <summary>Goes on with another id of the peer, if there is one.</summary>
    public void Switch()
    {
        if (Remote.TrySwitch())
            RegisterPeerToken();
    }

    /// <summary>Goes on with the peer's id for another address; false if there is none.</summary>
    public bool TryMove(IPEndPoint from, IPEndPoint to)
    {
        if (!Remote.TryMove(from, to))
            return false;
        RegisterPeerToken();
        return true;
    }

    /// <summary>Whether the peer says with this datagram that it has forgotten us.</summary>
    public bool IsStatelessReset(ReadOnlySpan<byte> datagram) =>
        datagram.Length >= StatelessResetToken.MinDatagramLength && Remote.IsStatelessReset(datagram);

    /// <summary>Writes what fits.</summary>
    public void WriteFrames(ref FrameWriter writer, ref SentFrameList frames)
    {
        if (Local.HasPendingFrames)
            Local.WriteFrames(ref writer, ref frames);
        if (Remote.HasPendingFrames)
            Remote.WriteFrames(ref writer, ref frames);
    }

    /// <summary>No token resets the connection any more.</summary>
    public void UnregisterPeerToken()
    {
        if (_registeredToken is { } old)
            _owner.RemovePeerResetToken(_connection, old);
        _registeredToken = null;
    }

    private void IssueMissing()
    {
        while (Local.MissingCount > 0)
        {
            var id = _owner.IssueConnectionId(_connection);
            Local.Add(ConnectionId.FromUInt64(id), _owner.GetResetToken(id));
        }
    }

    /// <summary>Only the token of the id in use counts (RFC 9000 §10.3.1).</summary>
    private void RegisterPeerToken()
    {
        var token = _isInUse ? Remote.CurrentResetToken : null;
        if (token is { } current && _registeredToken is { } registered && current.Equals(registered))
            return;
        UnregisterPeerToken();
        if (token is not { } added)
            return;
        _registeredToken = added;
        _owner.AddPeerResetToken(_connection, added);
    }
}
