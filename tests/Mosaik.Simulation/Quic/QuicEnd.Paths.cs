using Mosaik.Quic.Connection.Multipath;

namespace Mosaik.Simulation.Quic;

// Invariants of multipath connections.
internal sealed partial class QuicEnd
{
    private const string Invariant = "paths are found and kept";

    /// <summary>Checks after every turn that data does not stay on an unresponsive path while another path is healthy.</summary>
    public void CheckActivePath()
    {
        if (!core.IsOpen || !core.IsHandshakeConfirmed || core.ProbeTimeoutCount <= PathManager.SuspectProbeTimeouts)
            return;
        foreach (var slot in core.PathSlots)
        {
            Require(slot is not { IsAbandonedByPeer: false, Path: { IsHealthy: true, CanSend: true } }, Invariant,
                $"path {core.ActivePath.Id} is silent and carries the data, although path {slot.Id} works");
        }
    }

    /// <summary>Checks that both sides of an idle connection have the same paths, and connection ids for each.</summary>
    private void CheckPaths(QuicEnd server)
    {
        Require(DescribePaths() == server.DescribePaths(), Invariant, $"its paths are {DescribePaths()}, those of the server {server.DescribePaths()}");
        foreach (var end in (ReadOnlySpan<QuicEnd>)[this, server])
        {
            foreach (var slot in end.Core.PathSlots)
            {
                end.Require(slot is { IsAbandoned: false, IsAbandonedByPeer: false }, Invariant, $"path {slot.Id} is given up and not forgotten");
                end.Require(slot.Ids.Remote is { Current.IsEmpty: false, RetirementCount: 0 }, Invariant, $"it lacks connection ids for path {slot.Id}");
                end.Require(slot.Path is not { IsHealthy: false }, Invariant, $"path {slot.Id} works and is not trusted");
            }
            end.Require(end.Core.ActivePath.Id == core.ActivePath.Id, Invariant, $"it sends on path {end.Core.ActivePath.Id}, the client on {core.ActivePath.Id}");
        }
        if (!conversation.Plan.IsFinal)
            return;
        Require(!QuicNode.IsRelayed(core.Path.Remote), Invariant, "it is still relayed");
        Require(core.PathSlots.ToArray().Count(static slot => slot.Path is not null) == 2, Invariant, $"not one path and one in reserve: {DescribePaths()}");
    }

    private string DescribePaths() => string.Join(' ', core.PathSlots.ToArray().Select(static slot => slot.Path is null ? $"{slot.Id}" : $"[{slot.Id}]"));
}
