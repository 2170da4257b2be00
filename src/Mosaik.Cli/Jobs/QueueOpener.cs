using Mosaik.Groups;
using Mosaik.Groups.Protocol;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Hosting.Settings;
using Mosaik.Jobs;
using Mosaik.Jobs.Driver;
using Mosaik.Primitives;

namespace Mosaik.Cli.Jobs;

/// <summary>Joins a work queue as a learner, with the payload type and the safety mode that its members announce.</summary>
internal static class QueueOpener
{
    public static async Task<JobDriver> OpenAsync(Node node, string name, UniqueId? secret, TimeSpan wait, CancellationToken cancellation)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        timeout.CancelAfter(wait);
        JobDriver? queue = null;
        try
        {
            // The members of a queue with a secret do not announce its type.
            var (identity, safety) = await FindAsync(node, new QueueIdentity(name, secret, DatumFormat.Json().WireName ?? ""), timeout.Token);
            queue = node.Network.Jobs.Open(identity, new WorkQueueOptions { Safety = safety, Secret = secret, Role = GroupRole.Learner, IsStored = false }, null);
            var leader = await queue.Group.QueryAsync(default, Consistency.Strong, new CallOptions { Timeout = Timeout.InfiniteTimeSpan }, timeout.Token);
            await queue.Group.When.Committed().Reaches(leader.Position).WaitAsync(timeout.Token);
            return queue;
        }
        catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
        {
            if (node.Network.Discovery.Catalog.PeersCount == 0)
                throw await SeedDiagnostics.NoPeersErrorAsync(node, wait, cancellation);
            throw new ToolException(queue is null
                ? $"no member of the work queue '{name}' was found within {DurationText.Format(wait)}; check its name with 'mosaik jobs list', and --collection-secret"
                : $"the work queue '{name}' has no leader, or its jobs did not arrive within {DurationText.Format(wait)}; run 'mosaik status' to see why, or increase --wait");
        }
    }

    private static async Task<(QueueIdentity, Safety)> FindAsync(Node node, QueueIdentity assumed, CancellationToken cancellation)
    {
        var context = node.Network.Groups.Context;
        var definition = new GroupDefinition(assumed.BaseId, GroupDefinition.FamilyOfCollection(assumed.Key), Safety.Available, "");
        await foreach (var _ in node.Network.Discovery.WatchCatalogAsync(cancellation))
        {
            context.Definitions.Peers.Refresh(() => context.Discovery.Driver.State);
            foreach (var group in context.Definitions.Peers.Find(definition, includeInferred: true))
            {
                var identity = group.Description.StartsWith(QueueIdentity.LabelPrefix, StringComparison.Ordinal)
                    ? assumed with { Type = group.Description[QueueIdentity.LabelPrefix.Length..] }
                    : assumed;
                if (group.Has(SightingFacts.Bootstrapped) && !group.Has(SightingFacts.Suspended)
                    && group.Safety is { } safety && GroupIdentity.WithSafety(identity.BaseId, safety) == group.Id)
                    return (identity, safety);
            }
        }

        throw new ToolException("the node has stopped");
    }
}
