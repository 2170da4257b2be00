namespace Mosaik.Jobs.Protocol;

// Subscribes a consumer group to the job types that this process enqueues before the group's worker has started
// (docs/protocol/jobs.md#subscribing-before-a-worker-starts). The queue would otherwise drop the jobs of a type that this release has added.
//
// A declaration names the types that a future worker handles. Once the process uses such a type, a placeholder stands in for the worker:
// an offer without slots, whose subscription is the group's current one plus the used types. A release that never becomes ready thus
// changes nothing else. The queue applies a command's offers before its jobs, so a job needs no additional round trip.
internal sealed partial class JobSessionCore
{
    private readonly List<Declaration> _declarations = [];
    private bool _hasCaughtUp; // a command of this session has been applied, so the replica shows the subscriptions of the earlier releases

    /// <summary>Whether the replica shows that a declared consumer group would miss a type that this process has used.</summary>
    public bool LacksSubscription => _declarations.Exists(declaration =>
        FindSubscription(declaration) is { } subscription && !declaration.UsedTypes.TrueForAll(subscription.Includes));

    /// <summary>Whether the next command may add a used type to a subscription, or keep it from expiring.</summary>
    public bool HasUnsentSubscription => MustCatchUp || (GetPlaceholders().Any() && FindChangedSubscriptions() is not null);

    // A replica that is behind may lack the group or feature level 2. A job would then be sent without a placeholder, or without its type.
    // The default group hardly ever has a subscription, so its jobs do not wait unless the new worker has one.
    private bool MustCatchUp => !_hasCaughtUp && _declarations.Exists(static declaration =>
        declaration is { UsedTypes: [_, ..] } and not { Group: WorkerOptions.DefaultGroup, Types: [] });

    /// <summary>Declares the job types of a worker that will start later. An empty list stands for all types.</summary>
    public void DeclareWorker(string group, string[] types) => _declarations.Add(new(group, types));

    /// <summary>Records that this process is about to enqueue or forward a job, and returns whether a declared worker newly needs its type.</summary>
    public bool UseType(string? type)
    {
        var isNew = false;
        foreach (var declaration in _declarations)
        {
            // One type beyond the limit makes the merged subscription unrestricted.
            if (type is null || declaration.UsedTypes.Count > JobLimits.MaxJobTypes || declaration.UsedTypes.Contains(type))
                continue;
            if (declaration.Types is not [] && Array.IndexOf(declaration.Types, type) < 0)
                continue;
            declaration.UsedTypes.Add(type);
            isNew = true;
        }

        return isNew;
    }

    // Returns null if the group receives all types.
    private Subscription? FindSubscription(Declaration declaration) =>
        Replica.FindGroup(declaration.Group)?.Policy.Subscription is { Types: not [] } subscription ? subscription : null;

    private IEnumerable<Subscription> GetPlaceholders() => _declarations.Count == 0 ? [] : (
        from declaration in _declarations
        where declaration.UsedTypes.Count > 0 && !_workers.Exists(worker => worker.Offer.Group == declaration.Group)
        let current = FindSubscription(declaration)
        where current is not null
        select current.Merge(current with { Types = [.. declaration.UsedTypes] }) with { Group = declaration.Group })
        .Take(JobLimits.MaxConsumerGroups - _workers.Count);

    // A worker replaces its declaration as soon as the queue has its offer and its subscription.
    private void RemoveFulfilledDeclarations(JobCommand executedCommand)
    {
        _hasCaughtUp = true;
        if (_declarations.Count == 0 || (UsesLevelTwo && FindChangedSubscriptions() is not null))
            return;
        _declarations.RemoveAll(declaration => _workers.Exists(worker => worker.Offer.Group == declaration.Group)
            && executedCommand.WorkerHeartbeat.Offers.Any(offer => offer.Group == declaration.Group));
    }

    private sealed record Declaration(string Group, string[] Types)
    {
        public List<string> UsedTypes { get; } = [];
    }
}
