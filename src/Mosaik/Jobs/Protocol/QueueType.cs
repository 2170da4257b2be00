using System.Text;
using Mosaik.Codecs.Json;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Services.Protocol;

namespace Mosaik.Jobs.Protocol;

/// <summary>Describes work queues to the node and the CLI: their Raft settings, id and export format (docs/protocol/jobs.md#identity).</summary>
/// <remarks>A queue has one type argument, the payload type. Schemas and exports label it "value".</remarks>
internal sealed record QueueType() : DataType("work-queue", "value")
{
    public const string MachineName = "mosaik::jobs";

    public static QueueType Instance { get; } = new()
    {
        PartitionHazard = "run the same job", // why a quorum is required; completes "both sides of a network partition could ..."
        UsesLeaderTimestamps = true,
        PrefersJson = true,

        // The snapshot settings. Retain only a short log, because log entries duplicate the payloads of the queued jobs.
        Sync = new(typeof(Unit)) { MachineName = MachineName, RetainedCommands = 10_000, RetainedBytes = 16 * 1024 * 1024 },
    };

    /// <summary>
    /// Takes a shallow copy of all jobs immediately. The jobs are sorted and converted lazily, when the result is enumerated outside the
    /// driver's lock.
    /// </summary>
    public static ExportedState Export(QueueReplicaCore replica)
    {
        List<(string Group, string State, StoredJob Job)> jobs = [.. replica.RunningJobs.Select(static run => (run.Group, "running", run.Job))];
        foreach (var group in replica.Groups) // each consumer group keeps its other jobs in lists by state
        {
            foreach (var (listKind, listedJobs) in group.CopyLists())
                jobs.AddRange(listedJobs.Select(job => (group.Name, GetStateName(listKind), job)));
        }

        var sortedJobs = jobs.OrderBy(static row => row.Job.Number).ThenBy(static row => row.Group, StringComparer.Ordinal);
        return new(jobs.Count, sortedJobs.Select(ToExportedItem));
    }

    /// <summary>Returns the fingerprint on which all members must agree. <c>types[0]</c> is the name of the payload type.</summary>
    public override UniqueId ComputeSignature(StoreId store, string[] types) => UniqueId.From("mosaik.net/jobs/1").Derive(types[0]);

    public override OfflineReplica CreateOfflineReplica()
    {
        var replica = new QueueReplicaCore();
        return new(chunks => replica.Load(chunks), Apply, () => Export(replica));

        void Apply(ReadOnlySpan<byte> bytes, long time)
        {
            if (!JobCommandCodec.Instance.TryDecode(bytes, out var command))
                throw new InvalidDataException("A command of the work queue is malformed.");
            replica.Apply(command, time);
        }
    }

    private static string GetStateName(JobListKind listKind) => listKind switch
    {
        JobListKind.DeadLetters => "dead",
        JobListKind.Delayed or JobListKind.Successor => "delayed", // a successor waits for a running job with the same id
        _ => "waiting",
    };

    private static ExportedItem ToExportedItem((string Group, string State, StoredJob Job) row) =>
        new(Parts: [new JobBody(row.Job.Body).Payload.ToArray(), Encoding.UTF8.GetBytes(FormatMetadata(row))], ExpiresAt: 0);

    private static string FormatMetadata((string Group, string State, StoredJob Job) row) => JsonText.Write(writer =>
    {
        var body = new JobBody(row.Job.Body);
        writer.WriteStartObject();
        writer.WriteNumber("job", row.Job.Number);
        writer.WriteString("group", row.Group);
        writer.WriteString("state", row.State);
        writer.WriteString("id", JobBody.ToStringOrNull(body.Id));
        writer.WriteString("key", JobBody.ToStringOrNull(body.Key));
        writer.WriteString("dueAt", DateTimeOffset.FromUnixTimeMilliseconds(row.Job.DueAt));
        writer.WriteNumber("attempts", row.Job.CountFailedAttempts());
        writer.WriteString("error", row.Job.History?.Error is [_, ..] error ? error : null);
        writer.WriteEndObject();
    });
}
