using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;
using System.Text;
using Microsoft.Extensions.Logging;
using Mosaik.Diagnostics;
using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Driver.Ports;
using Mosaik.Groups.Protocol;
using Mosaik.Jobs.Protocol;
using Mosaik.Jobs.Protocol.Outbox;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Quotas.Driver;
using Mosaik.Quotas.Protocol;
using Mosaik.Services.Driver;

namespace Mosaik.Jobs.Driver.Outbox;

/// <summary>
/// The outbox of an application's state machine (docs/protocol/outbox.md#state-machines). This file is the side that the group's event loop
/// fills, and GroupOutbox.Store.cs is the side that the <see cref="OutboxForwarder"/> drains.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "The CancellationTokenSource has no timer, and calls may use its token after shutdown.")]
internal sealed partial class GroupOutbox : IGroupOutbox
{
    private readonly Lock _lock = new();
    private readonly ServiceRegistry _services;
    private readonly Dictionary<string, QueueInstance> _queues;
    private readonly string _queueNames;
    private readonly byte[] _queueBytes;
    private readonly OutboxForwarder _forwarder;
    private readonly OutboxOrigin _origin = new();
    private CommandOutbox _core = new();
    private GroupDriver _group = null!; // set by Start, before the group's loop runs
    private CancellationTokenSource _historyDiscarded = new();
    private (string? Parent, string? State)? _commandTrace; // null unless a command is being applied
    private ulong _nonce;
    private volatile bool _hasCheckedReplay;

    private GroupOutbox(ServiceRegistry services, Dictionary<string, QueueInstance> queues, ILogger logger)
    {
        (_services, _queues) = (services, queues);
        _queueNames = string.Concat(queues.Keys.Order(StringComparer.Ordinal).Select(static name => name + '\n'));
        _queueBytes = Encoding.UTF8.GetBytes(_queueNames);
        _nonce = services.Groups.Context.Random.NextUInt64();
        _forwarder = new OutboxForwarder(this, services, logger);
    }

    public long Bytes => Read(static core => core.HeapBytes);

    public IReadOnlyCollection<string> Queues => _queues.Keys;

    /// <summary>Returns the outbox for a state machine that is about to join a group, or null if it publishes no jobs.</summary>
    /// <exception cref="MosaikConfigurationException">The group has no quorum, or this node has no replica of a queue.</exception>
    public static GroupOutbox? Create(object machine, GroupOptions options, ServiceRegistry services, ILogger logger)
    {
        if (machine is not IJobPublisher publisher)
            return null;
        OptionCheck.Require(
            options.Safety.Digest is not null, nameof(options.Safety),
            $"must have a quorum, because {machine.GetType().Name} enqueues jobs, which the rollback after a network partition could not undo. "
            + "Set Replicas, or use Safety.Majority. Rust nodes cannot join such a group");
        const string Property = nameof(publisher.WorkQueues);
        string[] names = [.. publisher.WorkQueues.Distinct(StringComparer.Ordinal)];
        OptionCheck.Require(names.Length <= OutboxHeader.MaxQueues, Property, $"must have at most {OutboxHeader.MaxQueues} names");
        var openQueues = services.GetInstances<QueueInstance>();
        return new(services, names.ToDictionary(static name => name, FindQueue, StringComparer.Ordinal), logger);

        QueueInstance FindQueue(string name) => openQueues.Find(queue => queue.EncodeJob is not null && queue.Driver.Name == name)
            ?? throw new MosaikConfigurationException(
                Property, $"names the work queue \"{name}\", of which this node has no replica. Call AddWorkQueue, or open the queue before you join the "
                + "group. Its Role must not be Client");
    }

    public T Read<T>(Func<CommandOutbox, T> read)
    {
        lock (_lock)
            return read(_core);
    }

    public byte[] CreateHeader()
    {
        var trace = Activity.Current is { IdFormat: ActivityIdFormat.W3C } span ? span : null;
        return OutboxHeader.Encode(Interlocked.Increment(ref _nonce), _queueNames, trace?.Id, trace is null ? null : TraceBaggage.CreateHeader(trace));
    }

    // Only Apply knows how large a command's jobs are, so the commands in flight can exceed the quota. One batch is normal, and no backlog.
    public QuotaExceededException? CheckQuota(long commandBytes)
    {
        var reserve = GroupQuota.HandlerQueue.Value is null ? QuotaReserve.None : QuotaReserve.Full; // a handler drains a queue
        if (Bytes <= OutboxBatch.MaxBytes || commandBytes <= _group.Quota.GetFreeBytes(reserve))
            return null;
        var queues = string.Join(", ", Read(static core => core.GetOldestJobTimes()).Keys.Select(static name => $"\"{name}\""));
        return new($"{Usage.FormatBytes(Bytes)} of jobs are waiting in the outbox of {Name}, so it accepts no commands. Start the workers of {queues}. "
            + _group.Quota.ReportQuotaExceeded(commandBytes).Message);
    }

    public string? FindUndeclaredQueue(in OutboxHeader header) =>
        header.Queues.SequenceEqual(_queueBytes) ? null : FindUndeclaredQueue(CommandOutbox.ParseQueues(header.Queues));

    public void BeginCommand(in OutboxHeader header, ulong index)
    {
        ThrowIfUndeclared(FindUndeclaredQueue(header));
        _commandTrace = (JobBody.ToStringOrNull(header.TraceParent), JobBody.ToStringOrNull(header.TraceState));
        lock (_lock)
            _core.BeginCommand(header, index);
    }

    public void EndCommand()
    {
        _commandTrace = null;
        lock (_lock)
            _core.EndCommand();
        if (_core.NewRows.Count == 0 || !Status.IsLeader)
            return;
        foreach (var (queue, _) in _core.NewRows)
            _forwarder.OnCommitted(queue);
    }

    public void Enqueue(string queue, object? value, object? options)
    {
        if (!_group.Loop.IsCurrent || _commandTrace is not var (traceParent, traceState))
            throw new InvalidOperationException("A job must be enqueued while Apply runs. Do not keep the ApplyContext for later.");
        if (!_queues.TryGetValue(queue, out var target))
            throw new InvalidOperationException($"The state machine has not declared the work queue \"{queue}\". List the name in WorkQueues. {MissingOutbox.Remedy}");
        try
        {
            var jobOptions = _origin.AddHeader((JobOptions?)options, _group.Context.Definition.IdWithoutSafety);
            var job = target.EncodeJob!(value, jobOptions, traceParent, traceState); // Create has checked that the queue has a payload type
            _core.Add(queue, job, target.Driver.QuorumUnixTimeMs); // no other thread reads the current command's rows
        }
        catch (DatumTooLargeException error)
        {
            throw new DatumTooLargeException(Explain($"The payload is at least {error.Size} bytes, but is limited to {error.Limit}"), error.Size, error.Limit);
        }
        catch (DatumEncodingException error)
        {
            throw new DatumEncodingException(Explain(error.Message), error);
        }
        catch (ArgumentException error)
        {
            throw new ArgumentException(Explain(error.Message), error.ParamName, error);
        }

        string Explain(string problem) => $"Apply cannot enqueue a job in the work queue \"{queue}\". {problem.TrimEnd('.')}. {MissingOutbox.Remedy}";
    }

    public bool IsValidAcknowledgement(ReadOnlySpan<byte> payload) => ForwardedRows.Decode(payload) is not null;

    public void Acknowledge(ReadOnlySpan<byte> payload)
    {
        var command = ForwardedRows.Decode(payload) ?? throw new MosaikDecodeException("a committed acknowledgement of the outbox is malformed", 0);
        lock (_lock)
            _core.Acknowledge(command);
    }

    public IEnumerable<ReadOnlyMemory<byte>> Save()
    {
        ThrowIfReplayLacksJobs(); // the snapshot would replace the commands from which the previous release can recreate the jobs
        return Read(static core => core.SavePrefix());
    }

    public void Load(Queue<ReadOnlyMemory<byte>> chunks)
    {
        var core = CommandOutbox.LoadPrefix(chunks);
        ThrowIfUndeclared(FindUndeclaredQueue(core.Queues));
        lock (_lock)
            _core = core;
    }

    public void Reset()
    {
        Load([]);
        _hasCheckedReplay = false;
        Interlocked.Exchange(ref _historyDiscarded, new()).Cancel();
    }

    // The feature level counts the queues, so it does not reveal a release that has replaced a name.
    private static void ThrowIfUndeclared(string? queue)
    {
        if (queue is not null)
            throw new InvalidOperationException($"The group publishes to the work queue \"{SettingText.Visible(queue)}\". Keep that name in WorkQueues.");
    }

    private string? FindUndeclaredQueue(IEnumerable<string> queues) => queues.FirstOrDefault(queue => !_queues.ContainsKey(queue));

    // Only a starting member stops. Otherwise one member whose release creates more jobs could stop all others.
    private void ThrowIfReplayLacksJobs()
    {
        if (!_hasCheckedReplay && _core.IncompleteQueue is { } queue)
            throw new InvalidOperationException($"Jobs are waiting for the work queue \"{queue}\", but this release's Apply does not enqueue them when it replays "
                + "their commands. Run the previous release until its outbox has drained, or keep the jobs of existing commands unchanged.");
    }
}
