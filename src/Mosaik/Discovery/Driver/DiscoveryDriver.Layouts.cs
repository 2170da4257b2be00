using Mosaik.Diagnostics;
using Mosaik.Discovery.Protocol;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Driver;

// Publishes the local peer entry in the layout that the core has chosen, and reports the peers whose versions keep them out of the network.
internal sealed partial class DiscoveryDriver
{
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

    /// <summary>Logs that an observer was refused. An observer is not a member, so it neither changes the layout nor causes a fault.</summary>
    public void OnObserverRefused(PeerId observer)
    {
        if (_logLimiter.ShouldLog(nameof(OnObserverRefused), out var suppressed))
            DiscoveryLog.IncompatibleVersion(Logger, $"The observer {observer:S} cannot read layout {Layout}. Upgrade that CLI or dashboard.", suppressed);
    }

    private void ApplyLayout(DiscoveryEffects effects)
    {
        if (_core.Layout != Layout)
        {
            Local.Change(entry => entry.WithLayout(_core.Layout));
            DiscoveryLog.LayoutChanged(Logger, _core.Layout);
        }
        if (effects.Changes.Exists(static change => change.Kind == PeerChangeKind.Added))
            Node.Faults.RemoveResolved(fault => fault is { IsVersionFault: true, Peer: { } id } && _core.State.SignedEntries.ContainsKey(id));
        foreach (var peer in effects.ExcludedPeers)
        {
            if (peer.Layout.CanRead(Layout))
                continue; // the same input has admitted the peer again
            var version = peer.ProtocolVersion[..Math.Min(peer.ProtocolVersion.Length, ProtocolField.MaxFutureLength)];
            var reason = _core.OlderPeer is { } olderPeer ? $"{olderPeer:S} runs Rust mosaik 0.3 or an older .NET release" : $"EntryLayout is {Layout}";
            var target = $"{peer.Id:S}@{peer.Address.Addresses.OfType<TransportAddress.Ip>().FirstOrDefault()}".TrimEnd('@');
            ReportVersionFault(new ContactFault(ContactFaultKind.OtherLayout, target) { Peer = peer.Id, Detail = $"it has version {version}, but {reason}" });
        }
    }

    private void ReportVersionFault(ContactFault fault)
    {
        Node.Faults.Report(fault);
        if (_logLimiter.ShouldLog(fault.Kind.ToString(), out var suppressed))
            DiscoveryLog.IncompatibleVersion(Logger, fault.Describe(), suppressed);
    }
}
