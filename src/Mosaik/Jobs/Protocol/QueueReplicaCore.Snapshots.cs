using Mosaik.Jobs.Protocol.Outbox;
using Mosaik.Jobs.Protocol.Schedules;
using Mosaik.Postcard;
using PolyType;

namespace Mosaik.Jobs.Protocol;

// Saves and loads the Raft snapshot of a work queue (docs/protocol/jobs.md#snapshots).
//
// The format has two versions, feature levels 1 and 2. A snapshot is a sequence of chunks:
// 1. The client sessions, which deduplicate retried commands.
// 2. SavedChunks: a header, each worker process with its running jobs, and the job lists of each consumer group.
// 3. At level 1: SavedChunks with the job ids that are kept for deduplication.
//    At level 2: SavedExtensions with those ids and all state that level 2 adds. Each starts with CommandExtension.Marker.
internal sealed partial class QueueReplicaCore
{
    private const int TargetChunkBytes = 256 * 1024;

    /// <summary>Whether <see cref="TryUnload"/> has dropped jobs, so that an export would be incomplete.</summary>
    public bool IsUnloaded { get; private set; }

    /// <summary>Takes a shallow copy of the state immediately, and serializes the copy lazily as the chunks are enumerated.</summary>
    /// <param name="isPartial">Whether to omit the job lists and the ids, which <see cref="HashState"/> handles itself.</param>
    public IEnumerable<ReadOnlyMemory<byte>> Save(bool isPartial = false)
    {
        ConsumerGroupCounters[] copiedCounters = [.. _groups.Select(static group => group.Counters with { })];
        var header = new SavedHeader(Time, _lastJobNumber, _lastFencingToken, copiedCounters, [.. _levelOneSchedules.Values]);
        List<IEnumerable<SavedChunk>> parts = [[new SavedChunk { Header = header }]];
        foreach (var process in Processes)
        {
            parts.Add([new SavedChunk { Process = new SavedProcess(process.Session, process.Heartbeat, process.LastSeenAt) }]);
            parts.Add(Split(process.RunningJobs.Values.ToArray(), static attempt => attempt.Job.CountBytes())
                .Select(static chunk => new SavedChunk { RunningJobs = chunk }));
        }

        foreach (var (index, group) in _groups.Index())
        {
            foreach (var (list, jobs) in isPartial ? [] : group.CopyLists())
                parts.Add(Split(jobs, static job => job.CountBytes()).Select(chunk => new SavedChunk { Group = index, ListKind = list, Jobs = chunk }));
        }

        var ids = Split(isPartial ? [] : _ids.ToArray(), static entry => JobIds.GetSize(entry.Id));
        if (FeatureLevel == 1)
            parts.Add(ids.Select(static entries => new SavedChunk { Ids = Array.ConvertAll(entries, ToLevelOne) }));
        var chunks = parts.SelectMany(static part => part);
        if (FeatureLevel > 1 && _groups.Count > 1)
            chunks = OmitRepeatedBodies(chunks);
        var snapshot = Sessions.Save().Concat(chunks.Select(static chunk => (ReadOnlyMemory<byte>)PostcardSerializer.Default.Encode(chunk)));
        return FeatureLevel > 1 ? snapshot.Concat(SaveExtensions(ids).Select(EncodeExtension)) : snapshot;

        static LevelOneIdEntry ToLevelOne(IdEntry entry) => new(entry.Id, entry.CopyCount, entry.WindowOrExpiresAt);

        static ReadOnlyMemory<byte> EncodeExtension(SavedExtension chunk) =>
            new([.. CommandExtension.Marker, .. PostcardSerializer.Default.Encode(chunk)]);
    }

    /// <summary>Loads a snapshot into this empty replica. Each chunk is dequeued as it is read, so that it can be garbage-collected.</summary>
    public QueueReplicaCore Load(Queue<ReadOnlyMemory<byte>> chunks)
    {
        for (var sessionChunkCount = LoadSessions(chunks); sessionChunkCount > 0; sessionChunkCount--)
            chunks.Dequeue();
        Dictionary<long, byte[]> bodies = [];
        Dictionary<string, long> jobNumbersById = new(StringComparer.Ordinal);
        while (chunks.TryDequeue(out var bytes))
        {
            if (bytes.Span.StartsWith(CommandExtension.Marker))
                LoadExtension(PostcardSerializer.Default.Decode<SavedExtension>(bytes.Span[CommandExtension.Marker.Length..], PostcardForm.Canonical));
            else
                LoadChunk(PostcardSerializer.Default.Decode<SavedChunk>(bytes.Span, PostcardForm.Canonical), bodies, jobNumbersById);
        }

        return this;
    }

    /// <summary>
    /// Frees memory by dropping the waiting and delayed jobs, because a snapshot is about to replace this replica. Returns false if the
    /// queue has no jobs.
    /// </summary>
    public bool TryUnload()
    {
        if (_jobBytes == 0)
            return false;
        _groups.ForEach(static group => group.Unload());
        IsUnloaded = true;
        return true;
    }

    private static IEnumerable<T[]> Split<T>(T[] items, Func<T, long> getSize)
    {
        var end = 0;
        while (end < items.Length)
        {
            var start = end;
            for (var bytes = 0L; end < items.Length && bytes < TargetChunkBytes; end++)
                bytes += getSize(items[end]);
            yield return items[start..end];
        }
    }

    /// <summary>Replaces the body of a job with an empty array if the snapshot already contains the job for another consumer group.</summary>
    private static IEnumerable<SavedChunk> OmitRepeatedBodies(IEnumerable<SavedChunk> chunks)
    {
        HashSet<long> writtenJobNumbers = [];
        foreach (var chunk in chunks)
        {
            var runningJobs = Array.ConvertAll(chunk.RunningJobs, attempt => attempt with { Job = OmitRepeatedBody(attempt.Job) });
            yield return chunk with { RunningJobs = runningJobs, Jobs = Array.ConvertAll(chunk.Jobs, OmitRepeatedBody) };
        }

        StoredJob OmitRepeatedBody(StoredJob job) => writtenJobNumbers.Add(job.Number) ? job : job with { Body = [] };
    }

    private IEnumerable<SavedExtension> SaveExtensions(IEnumerable<IdEntry[]> ids)
    {
        List<SavedExtension> settings = [new() { Queue = new(IsPaused, ConcurrencyLimit) }];
        settings.AddRange(_groups.Select(static group => new SavedExtension { Group = new(group.Name, group.Policy) }));
        foreach (var process in Processes)
        {
            // A worker gets one chunk for its running jobs that were withdrawn (canceled or replaced), and one chunk per subscription.
            SavedWithdrawal[] canceledOrReplacedJobs = [.. process.WithdrawnJobs.Select(static item => new SavedWithdrawal(item.Key, item.Value))];
            settings.Add(new() { Worker = new(process.Session, Subscriptions: [], canceledOrReplacedJobs) });
            settings.AddRange(process.Subscriptions.Select(subscription => new SavedExtension { Worker = new(process.Session, [subscription], []) }));
        }

        return settings
            .Concat(SaveSchedules())
            .Concat(ids.Select(static chunk => new SavedExtension { Ids = chunk }))
            .Concat(Receipts.ToArray().Select(static receipt => new SavedExtension { Receipt = receipt }));
    }

    private void LoadExtension(SavedExtension chunk)
    {
        if (chunk.Queue is { } queue)
        {
            FeatureLevel = 2; // every snapshot of level 2 has this chunk
            IsPaused = queue.IsPaused;
            ConcurrencyLimit = queue.ConcurrencyLimit;
        }

        if (chunk.Group is { } savedGroup)
        {
            var group = FindGroup(savedGroup.Name)
                ?? throw new InvalidDataException("The snapshot of the work queue refers to an unknown consumer group.");
            group.Policy = savedGroup.Policy;
        }

        if (chunk.Worker is { } worker)
        {
            var process = FindProcess(worker.Session) ?? throw new InvalidDataException("The snapshot of the work queue refers to an unknown worker.");
            process.Subscriptions = [.. process.Subscriptions, .. worker.Subscriptions];
            foreach (var (token, reason) in worker.WithdrawnJobs)
                process.WithdrawnJobs[token] = reason;
        }

        Array.ForEach(chunk.Ids, _ids.Set);
        Array.ForEach(chunk.Schedules, LoadSchedule);
        if (chunk.Receipt is { } receipt)
            Receipts.Add(receipt);
    }

    /// <summary>Loads the sessions without dequeuing their chunks, and returns the number of those chunks.</summary>
    private int LoadSessions(Queue<ReadOnlyMemory<byte>> chunks) => Sessions.Load([.. chunks]);

    private void LoadChunk(SavedChunk chunk, Dictionary<long, byte[]> bodies, Dictionary<string, long> jobNumbersById)
    {
        if (chunk.Header is { } header)
        {
            Time = header.Time;
            _lastJobNumber = header.LastNumber;
            _lastFencingToken = header.LastToken;
            _groups.AddRange(header.Groups.Select(static counters => new ConsumerGroupState(counters)));
            foreach (var schedule in header.Schedules)
                _levelOneSchedules[schedule.Name] = schedule;
        }

        if (chunk.Process is { } process)
            _processes[process.Session] = new WorkerProcess(process.Session, process.Heartbeat) { LastSeenAt = process.LastSeenAt };
        foreach (var attempt in chunk.RunningJobs)
        {
            Require(FindProcess(attempt.Session) is not null && FindGroup(attempt.Group) is not null, attempt.Job);
            var job = RegisterJob(GetGroup(attempt), attempt.Job);
            _processes[attempt.Session].RunningJobs.Add(attempt.FencingToken, attempt with { Job = job });
            GetGroup(attempt).TryAcquireKey(job); // a running job holds its ordering key, which blocks other jobs with that key
        }

        foreach (var job in chunk.Jobs)
        {
            // Successor is the last list kind that snapshots use.
            Require(chunk.Group >= 0 && chunk.Group < _groups.Count && chunk.ListKind <= JobListKind.Successor, job);
            _groups[chunk.Group].AddFromSnapshot(chunk.ListKind, RegisterJob(_groups[chunk.Group], job));
        }

        // These ids are from level 1, which does not save a job's outcome. The outcome of a finished job is therefore Unknown. A job that
        // still has copies starts as Completed, like a new job, and is downgraded if one of its copies does not complete.
        foreach (var (id, copies, time) in chunk.Ids)
            _ids.Set(new IdEntry(
                id, copies, time, jobNumbersById.GetValueOrDefault(id), copies > 0 ? JobState.Completed : JobState.Unknown, FinishedAt: Time));

        // Validates a job and adds it to the queue's size. Returns the job with the body that all of its copies share.
        StoredJob RegisterJob(ConsumerGroupState group, StoredJob job)
        {
            if (_groups.Count > 1 && !bodies.TryAdd(job.Number, job.Body))
                job = job with { Body = bodies[job.Number] };
            Require(JobBody.IsValid(job.Body), job);
            if (job.ReadId() is { } id)
                jobNumbersById[id] = job.Number;
            AdjustSize(group, job, sign: 1);
            return job;
        }

        static void Require(bool condition, StoredJob job)
        {
            if (!condition)
                throw new InvalidDataException($"Job {job.Number} in the snapshot of the work queue is malformed.");
        }
    }
}

internal sealed record SavedHeader(long Time, long LastNumber, long LastToken, ConsumerGroupCounters[] Groups, ScheduleOccurrence[] Schedules);

internal sealed record SavedProcess(ulong Session, WorkerHeartbeat Heartbeat, long LastSeenAt);

/// <summary>
/// A snapshot chunk. <see cref="Group"/> (a consumer group index) and <see cref="ListKind"/> specify the list to which the <see cref="Jobs"/>
/// belong.
/// </summary>
[GenerateShape]
internal sealed partial record SavedChunk
{
    public SavedHeader? Header { get; init; }

    public SavedProcess? Process { get; init; }

    public Assignment[] RunningJobs { get; init; } = [];

    public int Group { get; init; }

    public JobListKind ListKind { get; init; }

    public StoredJob[] Jobs { get; init; } = [];

    public LevelOneIdEntry[] Ids { get; init; } = [];
}

/// <summary>A snapshot chunk that exists only at feature level 2. It follows all <see cref="SavedChunk"/>s, and has one property set.</summary>
[GenerateShape]
internal sealed partial record SavedExtension
{
    public SavedQueue? Queue { get; init; }

    public SavedGroup? Group { get; init; }

    public SavedWorker? Worker { get; init; }

    public IdEntry[] Ids { get; init; } = [];

    /// <summary>A batch of jobs that a transactional outbox has forwarded, remembered so that a retry is not enqueued twice.</summary>
    public OutboxReceipt? Receipt { get; init; }

    public StoredSchedule[] Schedules { get; init; } = [];
}

internal sealed record SavedQueue(bool IsPaused, int ConcurrencyLimit);

internal sealed record SavedGroup(string Name, GroupPolicy Policy);

internal sealed record SavedWorker(ulong Session, Subscription[] Subscriptions, SavedWithdrawal[] WithdrawnJobs);

internal sealed record SavedWithdrawal(long Token, WithdrawalReason Reason);
