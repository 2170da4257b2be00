using Mosaik.Diagnostics;
using Mosaik.Discovery.Protocol;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Driver;

// Publishes the local peer entry in the layout that the core has chosen, and reports the peers whose versions keep them out of the network.
internal sealed partial class DiscoveryDriver
{
    private readonly LogLimiter _versionLogLimiter; // a refused peer retries for as long as it runs

    /// <summary>The layout of this node's entry.</summary>
    public EntryLayout Layout => Local.Entry.Layout.Kind;

    /// <summary>Whether an entry may be sent to a peer. One unreadable entry makes a peer reject the whole message.</summary>
    public bool CanSend(SignedPeerEntry entry, PeerId recipient) => State.SignedEntries.TryGetValue(recipient, out var peer)
        ? peer.Entry.Layout.CanRead(entry.Entry.Layout.Kind)
        : entry.Entry.Layout.Kind == Layout;

    /// <summary>Reports an entry of a future release that cannot be read, and returns the error for an exchange that needed the entry.</summary>
    public DiscoveryException ReportUnreadableVersion(PeerId sender, string version, bool isSendersEntry)
    {
        var target = $"{sender:S}@{Node.PathTo(sender)}".TrimEnd('@');
        var fault = new ContactFault(ContactFaultKind.UnreadableVersion, target) { Peer = isSendersEntry ? sender : (PeerId?)null, Detail = version };
        ReportVersionFault(fault);
        return DiscoveryException.IncompatibleVersion(sender, fault.Describe());
    }

    /// <summary>Reports a .NET peer that is refused, because its entry or its bond handshake shows an unsupported release. Thread-safe.</summary>
    public void ReportUnsupportedRelease(PeerEntry peer) =>
        ReportVersionFault(new ContactFault(ContactFaultKind.UnsupportedRelease, FormatTarget(peer)) { Peer = peer.Id });

    /// <summary>Logs that an observer was refused. An observer is not a member, so it neither changes the layout nor causes a fault.</summary>
    public void OnObserverRefused(PeerId observer)
    {
        if (_logLimiter.ShouldLog(nameof(OnObserverRefused), out var suppressed))
            DiscoveryLog.IncompatibleVersion(Logger, $"The observer {observer:S} runs a version that this node cannot serve. Upgrade that CLI or dashboard.", suppressed);
    }

    private static string FormatTarget(PeerEntry peer) =>
        $"{peer.Id:S}@{peer.Address.Addresses.OfType<TransportAddress.Ip>().FirstOrDefault()}".TrimEnd('@');

    private void ApplyLayout(DiscoveryEffects effects)
    {
        if (_core.Layout != Layout)
        {
            Local.Change(entry => entry.WithLayout(_core.Layout));
            DiscoveryLog.LayoutChanged(Logger, _core.Layout);
        }

        // A peer that only its bonds refuse stays in the catalog, so its fault lasts until that process is gone.
        foreach (var change in effects.Changes)
        {
            if (change.NewEntry?.Version.Start != change.OldEntry?.Version.Start)
                Node.Faults.RemoveResolved(fault => fault.IsVersionFault && fault.Peer == change.Id);
        }

        foreach (var peer in effects.ExcludedPeers)
        {
            if (peer.Layout.CanRead(Layout))
                continue; // the same input has admitted the peer again
            if (peer.Layout.IsUnsupportedRelease)
            {
                ReportUnsupportedRelease(peer);
                continue;
            }

            var version = peer.ProtocolVersion[..Math.Min(peer.ProtocolVersion.Length, ProtocolField.MaxFutureLength)];
            var reason = _core.OlderPeer is { } olderPeer ? $"{olderPeer:S} runs Rust mosaik 0.3" : $"EntryLayout is {Layout}";
            var detail = $"it has version {version}, but {reason}";
            ReportVersionFault(new ContactFault(ContactFaultKind.OtherLayout, FormatTarget(peer)) { Peer = peer.Id, Detail = detail });
        }
    }

    private void ReportVersionFault(ContactFault fault)
    {
        Node.Faults.Report(fault);
        if (_versionLogLimiter.ShouldLog(fault.Kind.ToString(), out var suppressed))
            DiscoveryLog.IncompatibleVersion(Logger, fault.Describe(), suppressed);
    }
}
