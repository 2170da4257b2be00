using Mosaik.Jobs.Protocol.Outbox;
using Mosaik.Jobs.Protocol.Schedules;
using Mosaik.Postcard;
using PolyType;

namespace Mosaik.Jobs.Protocol;

// Snapshots (docs/protocol/jobs.md#snapshots).
internal sealed partial class JobTableCore
{
    private const int ChunkBytes = 256 * 1024;

    /// <summary>Whether <see cref="TryUnload"/> has dropped jobs, so that an export would be incomplete.</summary>
    public bool IsUnloaded { get; private set; }

    /// <summary>Takes a shallow copy of the state immediately, and serializes the copy lazily as the chunks are enumerated.</summary>
    public IEnumerable<ReadOnlyMemory<byte>> Save()
    {
        var head = new SavedHead(Time, _lastNumber, _lastToken, [.. _groups.Select(static group => group.Totals with { })], [.. _schedules.Values]);
        List<IEnumerable<SavedPiece>> parts = [[new SavedPiece { Head = head }]];
        foreach (var holder in Holders)
        {
            parts.Add([new SavedPiece { Holder = new SavedHolder(holder.Session, holder.Presence, holder.SeenAt) }]);
            parts.Add(Split(holder.Running.Values.ToArray(), static attempt => attempt.Job.CountBytes()).Select(static chunk => new SavedPiece { Running = chunk }));
        }

        foreach (var (index, group) in _groups.Index())
        {
            foreach (var (place, jobs) in group.Copy())
                parts.Add(Split(jobs, static job => job.CountBytes()).Select(chunk => new SavedPiece { Group = index, Place = place, Jobs = chunk }));
        }

        if (Level == 1)
            parts.Add(SplitIds().Select(static chunk => new SavedPiece { Ids = Array.ConvertAll(chunk, static entry => new KnownId(entry.Id, entry.Copies, entry.Time)) }));
        var pieces = parts.SelectMany(static part => part);
        return Sessions.Save()
            .Concat((Level > 1 && _groups.Count > 1 ? OmitRepeatedBodies(pieces) : pieces).Select(static piece => (ReadOnlyMemory<byte>)PostcardSerializer.Default.Encode(piece)))
            .Concat((Level > 1 ? SaveExtensions() : []).Select(static piece => new ReadOnlyMemory<byte>([.. CommandExtension.Marker, .. PostcardSerializer.Default.Encode(piece)])));
    }

    /// <summary>Loads a snapshot into this empty replica. Each chunk is dequeued as it is read, so that it can be garbage-collected.</summary>
    public JobTableCore Load(Queue<ReadOnlyMemory<byte>> pieces)
    {
        for (var read = LoadSessions(pieces); read > 0; read--)
            pieces.Dequeue();
        Dictionary<long, byte[]> bodies = [];
        Dictionary<string, long> numbers = new(StringComparer.Ordinal);
        while (pieces.TryDequeue(out var bytes))
        {
            if (bytes.Span.StartsWith(CommandExtension.Marker))
                LoadExtension(PostcardSerializer.Default.Decode<SavedExtension>(bytes.Span[CommandExtension.Marker.Length..], PostcardForm.Canonical));
            else
                Load(PostcardSerializer.Default.Decode<SavedPiece>(bytes.Span, PostcardForm.Canonical), bodies, numbers);
        }

        return this;
    }

    /// <summary>Frees memory by dropping the unassigned jobs. Called when a snapshot is about to replace this replica.</summary>
    public bool TryUnload()
    {
        if (_jobBytes == 0)
            return false;
        _groups.ForEach(static group => group.Unload());
        IsUnloaded = true;
        return true;
    }

    private static IEnumerable<T[]> Split<T>(T[] items, Func<T, long> bytesOf)
    {
        for (var (start, end) = (0, 0); start < items.Length; start = end)
        {
            for (var bytes = 0L; end < items.Length && bytes < ChunkBytes; end++)
                bytes += bytesOf(items[end]);
            yield return items[start..end];
        }
    }

    /// <summary>Replaces the body of a job with an empty array if the snapshot already contains the job for another consumer group.</summary>
    private static IEnumerable<SavedPiece> OmitRepeatedBodies(IEnumerable<SavedPiece> pieces)
    {
        HashSet<long> written = [];
        foreach (var piece in pieces)
            yield return piece with { Running = Array.ConvertAll(piece.Running, attempt => attempt with { Job = Omit(attempt.Job) }), Jobs = Array.ConvertAll(piece.Jobs, Omit) };

        StoredJob Omit(StoredJob job) => written.Add(job.Number) ? job : job with { Body = [] };
    }

    private IEnumerable<IdEntry[]> SplitIds() => Split(_ids.ToArray(), static entry => JobIds.BytesOf(entry.Id));

    private IEnumerable<SavedExtension> SaveExtensions()
    {
        List<SavedExtension> settings = [new() { Queue = new(IsPaused, ConcurrencyLimit) }];
        settings.AddRange(_groups.Select(static group => new SavedExtension { Group = new(group.Name, group.Policy) }));
        foreach (var holder in Holders)
        {
            settings.Add(new() { Worker = new(holder.Session, [], [.. holder.Withdrawn.Select(static item => new SavedWithdrawal(item.Key, item.Value))]) });
            settings.AddRange(holder.Subscriptions.Select(subscription => new SavedExtension { Worker = new(holder.Session, [subscription], []) }));
        }

        return settings
            .Concat(SaveSchedules())
            .Concat(SplitIds().Select(static chunk => new SavedExtension { Ids = chunk }))
            .Concat(Receipts.ToArray().Select(static receipt => new SavedExtension { Receipt = receipt }));
    }

    private void LoadExtension(SavedExtension piece)
    {
        if (piece.Queue is { } queue)
            (Level, IsPaused, ConcurrencyLimit) = (2, queue.IsPaused, queue.ConcurrencyLimit);
        if (piece.Group is { } group)
            (FindGroup(group.Name) ?? throw new InvalidDataException("The snapshot of the work queue refers to an unknown consumer group.")).Policy = group.Policy;
        if (piece.Worker is { } worker)
        {
            var holder = FindHolder(worker.Session) ?? throw new InvalidDataException("The snapshot of the work queue refers to an unknown worker.");
            holder.Subscriptions = [.. holder.Subscriptions, .. worker.Subscriptions];
            foreach (var (token, reason) in worker.Withdrawn)
                holder.Withdrawn[token] = reason;
        }

        Array.ForEach(piece.Ids, _ids.Set);
        Array.ForEach(piece.Schedules, LoadSchedule);
        if (piece.Receipt is { } receipt)
            Receipts.Add(receipt);
    }

    private int LoadSessions(Queue<ReadOnlyMemory<byte>> pieces) => Sessions.Load([.. pieces]);

    private void Load(SavedPiece piece, Dictionary<long, byte[]> bodies, Dictionary<string, long> numbers)
    {
        if (piece.Head is { } head)
        {
            (Time, _lastNumber, _lastToken) = (head.Time, head.LastNumber, head.LastToken);
            _groups.AddRange(head.Groups.Select(static totals => new Backlog(totals)));
            foreach (var schedule in head.Schedules)
                _schedules[schedule.Name] = schedule;
        }

        if (piece.Holder is { } holder)
            _holders[holder.Session] = new Holder(holder.Session, holder.Presence) { SeenAt = holder.SeenAt };
        foreach (var attempt in piece.Running)
        {
            Require(FindHolder(attempt.Session) is not null && FindGroup(attempt.Group) is not null, attempt.Job);
            var job = Adopt(GroupOf(attempt), attempt.Job);
            _holders[attempt.Session].Running.Add(attempt.Token, attempt with { Job = job });
            GroupOf(attempt).TryOwnKey(job);
        }

        foreach (var job in piece.Jobs)
        {
            Require(piece.Group >= 0 && piece.Group < _groups.Count && piece.Place <= JobPlace.Successor, job);
            _groups[piece.Group].Restore(piece.Place, Adopt(_groups[piece.Group], job));
        }

        foreach (var (id, copies, time) in piece.Ids)
            _ids.Set(new IdEntry(id, copies, time, numbers.GetValueOrDefault(id), copies > 0 ? JobState.Completed : JobState.Unknown, FinishedAt: Time));

        // The copies of a job in all consumer groups share one body.
        StoredJob Adopt(Backlog group, StoredJob job)
        {
            if (_groups.Count > 1 && !bodies.TryAdd(job.Number, job.Body))
                job = job with { Body = bodies[job.Number] };
            Require(JobBody.IsValid(job.Body), job);
            if (job.ReadId() is { } id)
                numbers[id] = job.Number;
            Account(group, job, 1);
            return job;
        }

        static void Require(bool condition, StoredJob job)
        {
            if (!condition)
                throw new InvalidDataException($"Job {job.Number} in the snapshot of the work queue is malformed.");
        }
    }
}

internal sealed record SavedHead(long Time, long LastNumber, long LastToken, GroupTotals[] Groups, Occurrence[] Schedules);

internal sealed record SavedHolder(ulong Session, Presence Presence, long SeenAt);

/// <summary>
/// A snapshot chunk. <see cref="Group"/> (a consumer group index) and <see cref="Place"/> specify the list to which the <see cref="Jobs"/>
/// belong.
/// </summary>
[GenerateShape]
internal sealed partial record SavedPiece
{
    public SavedHead? Head { get; init; }

    public SavedHolder? Holder { get; init; }

    public Assignment[] Running { get; init; } = [];

    public int Group { get; init; }

    public JobPlace Place { get; init; }

    public StoredJob[] Jobs { get; init; } = [];

    public KnownId[] Ids { get; init; } = [];
}

/// <summary>A snapshot chunk of feature level 2. These chunks follow all chunks of level 1.</summary>
[GenerateShape]
internal sealed partial record SavedExtension
{
    public SavedQueue? Queue { get; init; }

    public SavedGroup? Group { get; init; }

    public SavedWorker? Worker { get; init; }

    public IdEntry[] Ids { get; init; } = [];

    public OutboxReceipt? Receipt { get; init; }

    public StoredSchedule[] Schedules { get; init; } = [];
}

internal sealed record SavedQueue(bool IsPaused, int ConcurrencyLimit);

internal sealed record SavedGroup(string Name, GroupPolicy Policy);

internal sealed record SavedWorker(ulong Session, Subscription[] Subscriptions, SavedWithdrawal[] Withdrawn);

internal sealed record SavedWithdrawal(long Token, Withdrawal Reason);
