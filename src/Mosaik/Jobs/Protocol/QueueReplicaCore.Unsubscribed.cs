namespace Mosaik.Jobs.Protocol;

// Keeps the jobs of a type to which no consumer group subscribes, until the first subscriber claims them (docs/protocol/jobs.md#feature-level-4).
//
// The jobs wait in a reserved consumer group, so that statistics, quotas, job control and snapshots need no special case. They are in its
// Successor list, from which nothing promotes a job, and their error text records their type. The group exists only while it has jobs.
//
// A replica of 0.3 drops such a job, so only a command of level 4 may create the group. Activating that level prevents a rollback to 0.3. A
// sender therefore activates it only when WouldDrop predicts a loss.
internal sealed partial class QueueReplicaCore
{
    private const string TypeLabel = "No subscriber for ";

    // A command may be applied some time after the prediction, when a subscription has expired.
    private const long PredictionMarginMs = TimeSpan.MillisecondsPerMinute;

    private bool _keepsUnsubscribedJobs; // each command sets this field, so snapshots omit it

    /// <summary>The types of the jobs that had no subscriber. Snapshots omit this diagnostic value, so replicas may disagree on it.</summary>
    public List<string> UnsubscribedTypes { get; } = [];

    /// <summary>The number of the jobs that were dropped below level 4, and the queue's time at the last of them. Snapshots omit it too.</summary>
    public (long Count, long LastAt) DroppedJobs { get; private set; }

    /// <summary>The jobs that the last command has dropped.</summary>
    public List<(StoredJob Job, string? Type)> LastDroppedJobs { get; } = [];

    /// <summary>The group that keeps the jobs without a subscriber, or null if there are none.</summary>
    public ConsumerGroupState? Unsubscribed => FindGroup(WorkerOptions.UnsubscribedGroup);

    /// <summary>Returns the type of a job in the group <see cref="Unsubscribed"/>.</summary>
    public static string? ReadUnsubscribedType(StoredJob job) =>
        job.History is { } history && history.Error.Length > TypeLabel.Length ? history.Error[TypeLabel.Length..] : null;

    /// <summary>Whether a consumer group receives the jobs of a type. In a queue without groups, the placeholder group will.</summary>
    public bool HasSubscriber(string? type)
    {
        foreach (var group in _groups)
        {
            if (group.Name != WorkerOptions.UnsubscribedGroup && group.Policy.Subscription.Includes(type))
                return true;
        }

        return _groups.Count == 0;
    }

    /// <summary>Predicts whether a command that is sent at <paramref name="time"/> would lose a job.</summary>
    public bool WouldDropJobs(JobCommand command, long time)
    {
        if (command.Extension is not { KeepsUnsubscribedJobs: false } extension || (extension.Details is [] && extension.Controls is []))
            return false;
        if (extension.Subscriptions is null && _groups.Exists(static group => group.Policy is { Subscription.Types: [], TypeRetentionDeadline: null }))
            return false;
        var types = extension.Details.Select(static details => details.Type).Concat(extension.Controls.SelectMany(static control => control.GetJobTypes()));
        return WouldDrop(types, command, time);
    }

    /// <summary>Predicts whether one of the types has no subscriber after a command has applied its consumer groups and subscriptions.</summary>
    public bool WouldDrop(IEnumerable<string?> types, JobCommand command, long time)
    {
        var groups = _groups.Select(static group => group.Name).Union(command.AdmissionSettings.Groups, StringComparer.Ordinal)
            .Union(command.WorkerHeartbeat.Offers.Select(static offer => offer.Group), StringComparer.Ordinal).Where(static name => name != "").ToList();
        return groups.Count > 0 && types.OfType<string>().Distinct(StringComparer.Ordinal).Any(type => !groups.Exists(name => WillReceive(name, type, command, time)));
    }

    // Mirrors MergeSubscriptions.
    private bool WillReceive(string name, string type, JobCommand command, long time)
    {
        var sender = FindProcess(command.Number.Session);
        var workers = Processes.Where(process => process != sender && process.FindOffer(name) is not null).Select(static process => process.Subscriptions).ToList();
        var isSenderWorker = Array.Exists(command.WorkerHeartbeat.Offers, offer => offer.Group == name);
        if (isSenderWorker)
            workers.Add(command.Extension?.Subscriptions ?? sender?.Subscriptions ?? []);
        if (workers.Exists(subscriptions => Array.Find(subscriptions, item => item.Group == name)?.Includes(type) != false))
            return true;
        var (policy, isSenderLeaving) = (FindGroup(name)?.Policy, !isSenderWorker && sender?.FindOffer(name) is not null);
        var keepsTypes = workers is [] || isSenderLeaving || policy?.TypeRetentionDeadline > time + PredictionMarginMs;
        return keepsTypes && policy?.Subscription.Includes(type) != false;
    }

    /// <summary>Whether a group stores a copy of each new job of a type.</summary>
    private bool Stores(ConsumerGroupState group, string? type) =>
        group.Name == WorkerOptions.UnsubscribedGroup ? !HasSubscriber(type) : group.Policy.Subscription.Includes(type);

    private long CountTypeLabelBytes(string? type) => _keepsUnsubscribedJobs && !HasSubscriber(type) ? sizeof(char) * (TypeLabel.Length + (type?.Length ?? 0)) : 0;

    private void StoreUnsubscribed(StoredJob job, string? type)
    {
        if (type is not null && UnsubscribedTypes.Count < JobLimits.MaxJobTypes && !UnsubscribedTypes.Contains(type))
            UnsubscribedTypes.Add(type);
        if (!_keepsUnsubscribedJobs)
        {
            DroppedJobs = (DroppedJobs.Count + 1, Time);
            LastDroppedJobs.Add((job, type));
            return;
        }

        if (Unsubscribed is not { } group)
        {
            // No job has the empty type. A group that lists types may use only as much space as the queue has free.
            var policy = new GroupPolicy(Subscription.Unrestricted with { Types = [""] }, TypeRetentionDeadline: null, IsPaused, FormerTypes: []);
            _groups.Add(group = new(new ConsumerGroupCounters { Name = WorkerOptions.UnsubscribedGroup }) { Policy = policy });
        }

        job = job with { History = JobHistory.None with { Error = TypeLabel + type } };
        group.AddToList(JobListKind.Successor, job);
        group.Counters.EnqueuedCount++;
        AdjustSize(group, job, sign: 1);
    }

    /// <summary>Moves the kept jobs to which a group now subscribes into that group. They keep their numbers and due times.</summary>
    private void ClaimUnsubscribedJobs(ConsumerGroupState subscriber)
    {
        if (Unsubscribed is not { } group)
            return;
        foreach (var job in group[JobListKind.Successor].Where(job => subscriber.Policy.Subscription.Includes(ReadUnsubscribedType(job))).ToList())
        {
            AdjustSize(group, group.Take(JobListKind.Successor, job), sign: -1);
            AddCopy(subscriber, job with { History = null }, job.ReadId());
        }
    }
}
