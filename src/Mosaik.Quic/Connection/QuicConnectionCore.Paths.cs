using System.Net;
using Mosaik.Quic.Paths;

namespace Mosaik.Quic.Connection;

// What the layer above knows and wants of the way to the peer.
internal sealed partial class QuicConnectionCore
{
    private AddressReports? _reports;   // from the end of the handshake on, if both ends have agreed on them

    /// <summary>On a client of address discovery: where its server sees it; null until it has told.</summary>
    public IPEndPoint? ObservedAddress => _reports?.Newest;

    /// <summary>On the same: the certificates of that server, its own first.</summary>
    public IReadOnlyList<byte[]> PeerCertificates => _handshake.PeerCertificates;

    /// <summary>Where the peer is now.</summary>
    public PathAddress Path => _paths.Current.Address;

    /// <summary>The smoothed round-trip time of the path in use.</summary>
    public TimeSpan SmoothedRtt => _loss.Rtt.Smoothed;

    /// <summary>Bytes of the largest datagram that is sent.</summary>
    public int DatagramSize => _paths.Current.MaxDatagramSize;

    /// <summary>Whether an attempt to move is under way; <see cref="ConnectionEventKind.MoveEnded"/> tells its end.</summary>
    public bool IsMoving => _multipath?.IsMoving ?? _paths.IsMoving;

    /// <summary>Probe timeouts in a row without an answer on the path in use.</summary>
    public int UnansweredProbes => _loss.ProbeTimeoutCount;

    /// <summary>
    /// Looks for the server at another address, and goes on there when it answers; until then everything stays on the path
    /// in use. An attempt that is under way is given up.
    /// </summary>
    public void TryMove(TimeSpan now, in PathAddress to)
    {
        GiveUpMove();
        if (!IsAlive || to.IsSamePath(Path))
            return;
        if (_multipath is not null)
            _multipath.BeginMove(now, to);
        else if (_paths.TryMove(to) && IsHandshakeConfirmed)
            _paths.BeginTrial(now, _handshake.PeerParameters);
        Touch();
        Check();
    }

    /// <summary>The attempt is not wanted any more.</summary>
    public void GiveUpMove()
    {
        _multipath?.GiveUpMove();
        _paths.GiveUpMove();
    }

    /// <summary>
    /// Our host's addresses have changed, and what we send may come from elsewhere. A peer that only sends has to be told
    /// where to; and what was under way is probably lost.
    /// </summary>
    public void OnNetworkChanged(TimeSpan now)
    {
        if (!IsOpen || !IsHandshakeConfirmed)
            return;
        // So that observers cannot link the two paths (RFC 9000 §9.5). A server does not move.
        if (IsClient)
            _ids.Switch();
        _sizes.OnRouteChanged(now);
        _loss.ProbeNow(now);
        foreach (var slot in PathSlots)
        {
            if (slot.Path is { } other && other != _carrier)
                other.Loss.ProbeNow(now);
        }
        Touch();
        Check();
    }

    /// <summary>The system has refused a datagram of this size; false if it had the least size there is.</summary>
    public bool OnDatagramRefused(TimeSpan now, int size) => _sizes.OnRefused(now, size);
}
