using Mosaik.Collections.Driver;
using Mosaik.Groups;
using Mosaik.Jobs.Driver;
using Mosaik.Jobs.Driver.Outbox;
using Mosaik.Primitives;

namespace Mosaik.Testing;

/// <summary>Finds the unfinished work of a <see cref="TestCluster"/>.</summary>
internal static class IdleCheck
{
    private static readonly TimeSpan CatchUpTimeout = TimeSpan.FromSeconds(10);

    /// <summary>Returns null if the nodes are idle, or else describes an activity.</summary>
    /// <remarks>
    /// Work moves in a circle: a job writes to an outbox, and the outbox feeds a queue. The outboxes are therefore read between two readings
    /// of the queues, which must show that no job has run in between. The same holds for shared subscriptions.
    /// </remarks>
    public static async Task<string?> FindActivityAsync(List<Network> nodes, CancellationToken cancellationToken)
    {
        if (nodes.Select(static node => node.CheckReadiness()).FirstOrDefault(static readiness => !readiness.IsReady) is { } unready)
            return unready.ToString();
        var messages = ReadSubscriptions(nodes);
        if (messages.Activity is not null)
            return messages.Activity;
        try
        {
            var before = await ReadQueuesAsync().ConfigureAwait(false);
            if (before.Select(static queue => queue.Activity).OfType<string>().FirstOrDefault() is { } activity)
                return activity;
            var results = await Task.WhenAll(nodes.Select(node => CheckDataAsync(node, cancellationToken))).ConfigureAwait(false);
            var after = await ReadQueuesAsync().ConfigureAwait(false);
            return results.OfType<string>().FirstOrDefault() ?? (before.SequenceEqual(after) ? null : "New jobs keep arriving.")
                ?? (messages == ReadSubscriptions(nodes) ? null : "New messages keep arriving in a shared subscription.")
                ?? await MoveLeadershipAsync(nodes, cancellationToken).ConfigureAwait(false);
        }
        catch (MosaikException error) when (error.IsTransient)
        {
            return error.Message;
        }

        Task<(string? Activity, long Attempts)[]> ReadQueuesAsync() =>
            Task.WhenAll(nodes.SelectMany(static node => node.Jobs.OpenQueues).Select(queue => ReadQueueAsync(queue, cancellationToken)));
    }

    private static (string? Activity, long AcceptedCount) ReadSubscriptions(List<Network> nodes)
    {
        var members = nodes.SelectMany(static node => node.Streams.GetMembers()).ToList();
        var subscriptions = nodes.SelectMany(static node => node.Streams.GetSharedSubscriptions()).ToList();

        // Messages for which no replica has a member wait for a service that the test has stopped.
        var busy = subscriptions.Find(state => state.UnfinishedCount > 0 && members.Exists(member => member.Name == state.Name))?.Name
            ?? members.Find(static member => !member.IsIdle)?.Name;
        return (busy is null ? null : $"The shared subscription '{busy}' has unfinished messages.", subscriptions.Sum(static state => state.AcceptedCount));
    }

    private static async Task<(string? Activity, long Attempts)> ReadQueueAsync(JobDriver queue, CancellationToken cancellationToken)
    {
        await queue.ActivateFeatureLevelAndCatchUpAsync(cancellationToken).ConfigureAwait(false);

        // A delayed job that a test's clock has just made due is not counted as waiting yet.
        var dueGroups = queue.Read(replica => replica.Groups.Where(group => group.NextDueAt <= queue.QuorumUnixTimeMs).Select(static group => group.Name).ToList());
        var groups = queue.GetStatistics().ConsumerGroups;

        // A host declares the consumer groups of its workers. The jobs of other groups are for a service outside the test.
        var busy = groups.FirstOrDefault(group => group.Running > 0 || (!group.IsPaused && (group.Waiting > 0 || dueGroups.Contains(group.Name))
            && (group.Workers > 0 || queue.Options.ConsumerGroups.Contains(group.Name, StringComparer.Ordinal))));
        var activity = busy is null ? null : FormattableString.Invariant(
            $"The consumer group '{busy.Name}' of the work queue '{queue.Name}' has {busy.Running} running and {busy.Waiting} waiting jobs. {busy.LastError}");
        return (activity?.TrimEnd(), groups.Sum(static group => group.Completed + group.Failed));
    }

    private static async Task<string?> CheckDataAsync(Network node, CancellationToken cancellationToken)
    {
        if (await node.Collections.CatchUpAllAsync(CatchUpTimeout, cancellationToken).ConfigureAwait(false) is { } failure)
            return failure;
        foreach (var store in NodeOutboxes.Of(node.Groups.Context).GetStores())
        {
            if ((await store.GetOldestRowTimesAsync(cancellationToken).ConfigureAwait(false)).Keys.Min(StringComparer.Ordinal) is { } queue)
                return $"The outbox of {store.Name} has jobs for '{queue}'.";
        }

        return null;
    }

    // A leader never lags, so a test finds a stale read reliably only if it knows which replica leads.
    private static async Task<string?> MoveLeadershipAsync(List<Network> nodes, CancellationToken cancellationToken)
    {
        var leaders = nodes.SelectMany(static node => node.Collections.Services.GetInstances<CollectionInstance>(), static (_, instance) => instance.Group)
            .Where(static group => group.Options is { Safety.VoterCount: > 1, Role: GroupRole.Voter })
            .GroupBy(static group => group.Id).SelectMany(static members => members.Skip(1)).Where(static group => group.IsLeader).ToList();
        await Task.WhenAll(leaders.Select(group => group.StepDownAsync(cancellationToken).AsTask())).ConfigureAwait(false);
        return leaders.Count == 0 ? null : "The first replica has not become the leader.";
    }
}
