using System.Net;
using Mosaik.Quic.Paths;

namespace Mosaik.Quic.Connection;

// Path information and migration, used by the asynchronous API (QuicConnection).
internal sealed partial class QuicConnectionCore
{
    private AddressReports? _addressReports;   // set after the handshake, if the server agreed to report the client's address

    /// <summary>This client's public address as the server observed it (QUIC address discovery); null until it is reported.</summary>
    public IPEndPoint? ObservedAddress => _addressReports?.LatestAddress;

    /// <summary>On an address discovery client, the server's certificate chain, leaf first.</summary>
    public IReadOnlyList<byte[]> PeerCertificates => _handshake.PeerCertificates;

    public PathAddress Path => _addresses.Current.Address;

    public TimeSpan SmoothedRtt => _loss.Rtt.Smoothed;

    /// <summary>The current maximum datagram size, in bytes.</summary>
    public int DatagramSize => _addresses.Current.MaxDatagramSize;

    /// <summary>Whether a migration is in progress. <see cref="ConnectionEventKind.MigrationEnded"/> is raised when it ends.</summary>
    public bool IsMigrating => _multipath?.IsMigrating ?? _addresses.IsMigrating;

    /// <summary>The number of consecutive probe timeouts on the active path.</summary>
    public int ProbeTimeoutCount => _loss.ProbeTimeoutCount;

    /// <summary>
    /// Probes another server address and migrates if it responds. Until then, data stays on the current path. Cancels any migration in
    /// progress.
    /// </summary>
    public void BeginMigration(TimeSpan now, in PathAddress to)
    {
        CancelMigration();
        if (!IsAlive || to.IsSamePath(Path))
            return;
        if (_multipath is not null)
            _multipath.BeginMigration(now, to);
        else if (_addresses.TryBeginMigration(to) && IsHandshakeConfirmed)
            _addresses.EnableMigration(now, _handshake.PeerParameters);
        SignalWork();
        CheckInvariants();
    }

    public void CancelMigration()
    {
        _multipath?.CancelMigration();
        _addresses.CancelMigration();
    }

    /// <summary>
    /// Handles a change of the host's addresses. Probes immediately, because the peer must learn our new source address and packets in
    /// flight are probably lost.
    /// </summary>
    public void OnNetworkChanged(TimeSpan now)
    {
        if (!IsOpen || !IsHandshakeConfirmed)
            return;
        // A client switches ids so that observers cannot link the two paths (RFC 9000 §9.5). Servers do not migrate.
        if (IsClient)
            _ids.SwitchRemoteId();
        _mtu.OnRouteChanged(now);
        _loss.ProbeNow(now);
        foreach (var slot in PathSlots)
        {
            if (slot.Path is { } other && other != _activePath)
                other.Loss.ProbeNow(now);
        }
        SignalWork();
        CheckInvariants();
    }

    /// <summary>Handles a datagram that the OS rejected as too large. Returns false if the datagram size cannot be reduced further.</summary>
    public bool OnDatagramTooLarge(TimeSpan now, int size) => _mtu.OnDatagramTooLarge(now, size);
}
