using Mosaik.Groups.Protocol.Calls;
using PolyType;

namespace Mosaik.Jobs.Protocol.Clients;

/// <summary>The first message from a client to a member of a work queue (docs/protocol/jobs.md#clients).</summary>
/// <param name="Group">The group id that the member announces.</param>
/// <param name="Proof">The proof that the client knows the queue's name and secret.</param>
/// <param name="IdWithoutSafety">The hash of the client's options that must match the member's.</param>
/// <param name="Type">The wire name of the client's format or, for Postcard, of its payload type.</param>
/// <param name="Layout">The schema of the client's payloads, or empty if it has none.</param>
[GenerateShape]
internal sealed partial record ClientHello(byte[] Group, byte[] Proof, byte[] IdWithoutSafety, string Type, byte[] Layout);

/// <summary>The answer to a <see cref="ClientHello"/>, with the member's own proof.</summary>
[GenerateShape]
internal sealed partial record ClientWelcome(byte[] Proof, ClientReply Reply);

/// <summary>
/// A batch of either jobs or queries. The client is a session of the queue's state machine, which applies each number at most once, no matter
/// how many members propose it.
/// </summary>
[GenerateShape]
internal sealed partial record ClientRequest(CommandNumber Number, AdmissionSettings Admission, ClientJob[] Jobs, ClientQuery[] Queries)
{
    /// <summary>The maximum number of queries. It keeps a reply small, although each status has the job's headers.</summary>
    public const int MaxQueries = 64;

    /// <summary>The maximum size of a request or a reply.</summary>
    public const int MaxBytes = 4 * 1024 * 1024;

    // The lengths are checked first, because the command of an oversized batch would take many times the memory of its request.
    public bool IsValid() => (Jobs.Length == 0) != (Queries.Length == 0) && Jobs.Length <= JobLimits.MaxBatchItems && Queries.Length <= MaxQueries
        && Array.TrueForAll(Queries, static query => query.Verb <= ClientVerb.Cancel && query.Id.Length <= JobLimits.MaxTextLength)
        && ToCommand(Admission, isLevelTwo: true).IsValid();

    public bool RequiresLevelTwo() => Queries.Length > 0 || Array.Exists(Jobs, static item => item.Job?.RequiresLevelTwo() == true);

    /// <summary>Whether a member may answer from its replica alone. That replica must have everything that the client has already seen.</summary>
    public bool IsAnsweredLocally(ulong position) =>
        Jobs.Length == 0 && position >= Number.After && Array.TrueForAll(Queries, static query => query.Verb == ClientVerb.Poll);

    /// <summary>Returns the settings under which a member admits the jobs: the lower size limit, and the consumer groups of both nodes.</summary>
    public AdmissionSettings MergeAdmission(long memberMaxBytes, IEnumerable<string> memberGroups) => Admission with
    {
        MaxBytes = Math.Min(Admission.MaxBytes, memberMaxBytes),
        Groups = [.. Admission.Groups.Union(memberGroups, StringComparer.Ordinal).Take(JobLimits.MaxConsumerGroups)],
    };

    /// <summary>Builds the command, which has one result for each job or query. A client has no workers, so it holds no lease.</summary>
    public JobCommand ToCommand(AdmissionSettings admission, bool isLevelTwo)
    {
        var jobs = Array.ConvertAll(Jobs, static item => item.Job is { } job ? new NewJob(job.Body, job.DelayMs, ScheduleOccurrence: null) : RequestQueue.NoOpJob);
        var heartbeat = new WorkerHeartbeat(Node: "", RenewalTicks: 0, LeaseMs: 1, Offers: []);
        var command = new JobCommand(Number, heartbeat, admission, Settlements: [], jobs, Operations: [], Expirations: []);
        if (!isLevelTwo)
            return command;
        var details = Array.ConvertAll(Jobs, static item => item.Job?.Details ?? default);
        var controls = Array.ConvertAll(
            Queries, static query => query.Verb == ClientVerb.Cancel ? new JobControl(ControlVerb.Cancel) { Id = query.Id } : JobControl.Barrier);
        return command with { Extension = new CommandExtension(JobOrigin.Publisher, details, controls, Subscriptions: null) };
    }
}

/// <summary>A job of a batch. Null replaces a job whose call has timed out or was canceled, so that the results keep their positions.</summary>
internal readonly record struct ClientJob(PreparedJob? Job);

/// <summary>A request that concerns the job with an id.</summary>
internal readonly record struct ClientQuery(ClientVerb Verb, string Id);

/// <summary>A member's answer to a request.</summary>
/// <param name="Status">Whether the member has executed the request.</param>
/// <param name="Message">The reason why the member has not executed the request.</param>
[GenerateShape]
internal sealed partial record ClientReply(ClientStatus Status, string Message = "")
{
    /// <summary>The number of commands in the member's session table (<see cref="CommandNumber.After"/>).</summary>
    public ulong Position { get; init; }

    /// <summary>The size of the queue.</summary>
    public long Bytes { get; init; }

    /// <summary>The member's size limit for the queue.</summary>
    public long MaxBytes { get; init; }

    /// <summary>One result for each job or query, if the status is <see cref="ClientStatus.Done"/>.</summary>
    public ClientResult[] Results { get; init; } = [];

    public bool IsValid() => Status <= ClientStatus.Mismatch && Bytes >= 0 && MaxBytes >= 0
        && Array.TrueForAll(Results, static result => result.Job?.IsValid() != false);
}

/// <summary>The result of a job or query.</summary>
/// <param name="Code">A <see cref="JobReply"/> code, or the number of canceled jobs.</param>
/// <param name="Error">The explanation of a full queue or consumer group. Only the first result with each code has one.</param>
/// <param name="Job">The status that a query has found.</param>
internal readonly record struct ClientResult(int Code, string? Error = null, ClientJobStatus? Job = null);

/// <summary>The fields of a <see cref="JobStatus"/>. The body has no payload.</summary>
internal sealed record ClientJobStatus(JobState State, long Number, string? Group, byte[] Body, int Attempts, long Time, string? Node, string? Error)
{
    public static ClientJobStatus From(JobStatus job) => new(
        job.State, job.Number, job.ConsumerGroup, JobBody.Encode([], job.Id, job.Key, headers: job.Headers), job.Attempts,
        job.Time.ToUnixTimeMilliseconds(), job.Node, job.LastError);

    public bool IsValid() => Enum.IsDefined(State) && JobBody.IsValid(Body) && Time >= 0 && Time <= DateTimeOffset.MaxValue.ToUnixTimeMilliseconds();
}

internal enum ClientVerb : byte
{
    /// <summary>Reads the job's status from the member's replica.</summary>
    Poll,

    /// <summary>Reads the job's status linearizably.</summary>
    Read,
    Cancel,
}

/// <summary>The kind of a <see cref="ClientReply"/>. With <see cref="Offline"/> and all later values, the member has proposed nothing.</summary>
internal enum ClientStatus : byte
{
    Done,

    /// <summary>The member is still working, and sends another reply.</summary>
    Pending,

    /// <summary>The member has stopped working on the request, which may still be applied.</summary>
    Interrupted,
    Offline,
    QuotaExceeded,
    UpgradePending,
    Unauthorized,

    /// <summary>The two nodes have different options or incompatible types, or belong to different clusters.</summary>
    Mismatch,
}
