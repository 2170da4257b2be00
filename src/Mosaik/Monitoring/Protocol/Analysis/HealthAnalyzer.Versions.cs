using Mosaik.Diagnostics;

namespace Mosaik.Monitoring.Protocol.Analysis;

// The health rule for nodes that cannot join the network, because their versions cannot work with those of its nodes.
internal sealed partial class HealthAnalyzer
{
    private void FindIncompatibleVersions()
    {
        foreach (var faults in _overview.Faults.Where(static fault => fault.Data.IsVersionFault).GroupBy(static fault => fault.Data.Kind))
        {
            var first = faults.First().Data;
            var targets = Phrases.FormatList(faults.Select(static fault => fault.Data.Target).Distinct(StringComparer.Ordinal));
            var (summary, cause, fix) = faults.Key switch
            {
                ContactFaultKind.OtherLayout =>
                    ($"{targets} cannot join the network.", $"{first.Target} needs another layout of peer entries: {first.Detail}.", ContactFault.LayoutFix),
                ContactFaultKind.UnsupportedRelease =>
                    ($"{targets} cannot join the network.", $"{first.Target} {ContactFault.ReleaseCause}.", ContactFault.ReleaseFix),
                _ => ($"A node of version {first.Detail} cannot join the network.", $"{targets} sent or forwarded an unreadable peer entry.", ContactFault.VersionFix),
            };
            _problems.Add(new Problem(Level.Degraded, summary, cause, "An excluded node shares no streams, groups or functions with the other nodes.", fix)
            {
                Since = faults.Min(static fault => fault.Since),
            });
            _explainedNodes.UnionWith(faults.Where(static fault => fault.Data.Peer is not null).Select(static fault => fault.Data.Peer.GetValueOrDefault()));
        }
    }
}
