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

        parts.Add(Split(_ids.ToArray(), static entry => JobIds.BytesOf(entry.Id)).Select(static chunk => new SavedPiece { Ids = chunk }));
        return Sessions.Save().Concat(parts.SelectMany(static part => part, static (_, piece) => (ReadOnlyMemory<byte>)PostcardSerializer.Default.Encode(piece)));
    }

    /// <summary>
    /// Loads a snapshot into this empty table and returns the table. Each chunk is dequeued as it is read, so that it can be
    /// garbage-collected.
    /// </summary>
    public JobTableCore Load(Queue<ReadOnlyMemory<byte>> pieces)
    {
        for (var read = LoadSessions(pieces); read > 0; read--)
            pieces.Dequeue();
        Dictionary<long, byte[]> bodies = [];
        while (pieces.TryDequeue(out var bytes))
            Load(PostcardSerializer.Default.Decode<SavedPiece>(bytes.Span, PostcardForm.Canonical), bodies);
        return this;
    }

    /// <summary>
    /// Frees memory by dropping the jobs that are not assigned to a worker. Called when a snapshot is about to replace this table.
    /// </summary>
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

    private int LoadSessions(Queue<ReadOnlyMemory<byte>> pieces) => Sessions.Load([.. pieces]);

    private void Load(SavedPiece piece, Dictionary<long, byte[]> bodies)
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
            _holders[attempt.Session].Running.Add(attempt.Token, attempt);
            GroupOf(attempt).TryOwnKey(attempt.Job);
            _jobBytes += attempt.Job.CountBytes();
        }

        foreach (var job in piece.Jobs)
        {
            Require(piece.Group >= 0 && piece.Group < _groups.Count, job);

            // The snapshot contains a separate copy of a job for each consumer group. Share the body among the copies to save memory.
            var isRepeated = _groups.Count > 1 && !bodies.TryAdd(job.Number, job.Body) && bodies[job.Number].AsSpan().SequenceEqual(job.Body);
            _groups[piece.Group].Restore(piece.Place, isRepeated ? job with { Body = bodies[job.Number] } : job);
            _jobBytes += job.CountBytes();
        }

        foreach (var entry in piece.Ids)
            _ids.Add(entry);

        static void Require(bool hasPlace, StoredJob job)
        {
            if (!hasPlace || !JobBody.IsValid(job.Body))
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
