using Microsoft.Extensions.Logging;
using Mosaik.Codecs.Json;
using Mosaik.Codecs.Protocol;
using Mosaik.Discovery;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Layouts;
using Mosaik.Jobs.Driver;
using Mosaik.Jobs.Driver.Clients;
using Mosaik.Jobs.Protocol;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Quotas.Driver;
using Mosaik.Services.Driver;

namespace Mosaik.Jobs;

/// <summary>Opens durable work queues on a node, through <c>network.Jobs</c>. This class is thread-safe.</summary>
public sealed class NetworkJobs
{
    private readonly ServiceRegistry _services; // runs each work queue as a service with its own Raft group, and counts its handles
    private readonly ILogger _logger;
    private readonly WireNameResolver _names;
    private readonly Lock _lock = new();
    private readonly List<QueueClient> _clients = [];

    internal NetworkJobs(ServiceRegistry services, ILogger logger) => (_services, _logger, _names) = (services, logger, new WireNameResolver(logger));

    internal List<JobDriver> OpenQueues =>
        [.. _services.GetInstances<QueueInstance>().Select(static queue => queue.Driver).Where(static driver => !driver.IsClosed)];

    /// <summary>Opens a work queue. The method returns immediately, and the queue's calls wait until it is online.</summary>
    /// <typeparam name="T">The type of the jobs' payload.</typeparam>
    /// <param name="name">The name of the queue, with up to 64 characters. No collection may have the same name.</param>
    /// <param name="options">
    /// The options. Null selects the existing options if the queue is already open on this node, and the defaults otherwise.
    /// </param>
    /// <returns>A handle. Opening the queue again on the same node returns another handle to the same replica.</returns>
    /// <exception cref="MosaikConfigurationException">
    /// An option is invalid, no quorum is configured on the node or in the options, or the queue is already open with a different payload
    /// type or different options.
    /// </exception>
    public WorkQueue<T> WorkQueue<T>(string name, WorkQueueOptions? options = null)
    {
        ArgumentNullException.ThrowIfNull(name);
        OptionCheck.RequireValidName(name, nameof(name));
        options ??= OpenQueues.Find(queue => queue.Name == name)?.Options ?? FindClient(name)?.Options ?? new WorkQueueOptions();
        var format = QueueType.Instance.ResolveFormat(options.Format, _services.Groups.Context.DefaultFormat);
        var payloadCodec = ValueCodec.Create<T>(format, StoreId.From(name));
        _services.Groups.Context.Initializers.Run(payloadCodec.JsonContract);

        // A queue is identified by its name and its format. The binary format has no WireName, and uses the payload type's name instead.
        var identity = new QueueIdentity(name, payloadCodec.Format.WireName ?? _names.Resolve(typeof(T)));
        if (options.Role != GroupRole.Client)
            return new WorkQueue<T>(_services, Open(identity, options, payloadCodec));
        var client = OpenClient(identity, options, payloadCodec);
        return new WorkQueue<T>(_services, client, () => ReleaseClientAsync(client));
    }

    /// <summary>Lets the clients send their pending jobs before the node stops.</summary>
    internal Task FlushClientsAsync(TimeSpan maxTime)
    {
        lock (_lock)
            return Task.WhenAll(_clients.ConvertAll(client => client.FlushAsync(maxTime)));
    }

    /// <summary>
    /// Opens a queue, or adds a handle if the queue is already open. <paramref name="payloadCodec"/> is null for the CLI, which does not know the
    /// payload type.
    /// </summary>
    internal QueueInstance Open(QueueIdentity identity, WorkQueueOptions options, ValueCodec? payloadCodec)
    {
        options.Validate();
        RequireSameOptions(identity, FindClient(identity.Name) is null);
        options = options with { MaxBytes = Math.Min(options.MaxBytes, _services.Groups.Context.Budget.MaxQueueBytes) };
        var definition = new ServiceDefinition(QueueType.Instance, identity.Name, payloadCodec is null ? [] : [payloadCodec.Type], [identity.Type]);
        return _services.Open(definition, options, Create, ValidateSharedOptions);

        QueueInstance Create(GroupOptions group)
        {
            // No open queue has this Raft group id, so an open queue with the same name must have another type or other options.
            RequireSameOptions(identity, !OpenQueues.Exists(queue => queue.Name == identity.Name));
            if (options is { IsStored: null, Role: GroupRole.Voter } && _services.Groups.Context is { Storage: null, IsLearner: false })
                JobsLog.NotStored(_logger, identity.Name);
            var queue = new QueueInstance(definition, payloadCodec);
            var layout = payloadCodec?.CreateLayout([]); // the schema of the serialized payload
            group = group with
            {
                IsTraced = false, // the queue traces its jobs instead of its Raft commands
                Layouts = layout is null ? null : new GroupLayouts(layout),
                Collection = (identity.Name, IsReported: options.Secret is null), // a queue with a secret hides its name from other nodes
                OwningService = queue,
            };
            queue.Driver = new JobDriver(_services.Groups, identity, options, group, _logger)
            {
                PayloadFormatter = JsonTranscoder.Create(identity.Type, "value", layout), // shows payloads to operators
            };
            return queue;
        }

        void ValidateSharedOptions(QueueInstance queue) =>
            RequireSameOptions(identity, AreEquivalent(options, queue.Driver.Options) && Equals(payloadCodec?.Format, queue.PayloadCodec?.Format));
    }

    // All handles share one driver, which uses the first handle's options. A later handle must not list additional consumer groups,
    // because those groups would miss jobs. The safety mode and the ticket validators need no check here, because they are part of the
    // group id. The caller must compare the formats, because the id includes only the format's name.
    private static bool AreEquivalent(WorkQueueOptions options, WorkQueueOptions first) => options.ConsumerGroups.All(first.ConsumerGroups.Contains)
        && first == options with { ConsumerGroups = first.ConsumerGroups, Safety = first.Safety, Tickets = first.Tickets, Format = first.Format };

    private static void RequireSameOptions(QueueIdentity identity, bool isSame) => OptionCheck.Require(
        isSame, nameof(WorkQueueOptions), // the message starts with this name
        $"and the payload type must be those that the work queue \"{identity.Name}\" is open with on this node. Pass null to use its options");

    private QueueClient? FindClient(string name)
    {
        lock (_lock)
            return _clients.Find(client => client.Name == name);
    }

    private QueueClient OpenClient(QueueIdentity identity, WorkQueueOptions options, ValueCodec payloadCodec)
    {
        var context = _services.Groups.Context;
        options.Validate();
        OptionCheck.RequireNoNulls(options.Tickets, nameof(options.Tickets));
        options.Tickets.ThrowIfUnsafe();
        if (context.Termination.IsCancellationRequested)
            throw new NetworkClosedException();
        RequireSameOptions(identity, !OpenQueues.Exists(queue => queue.Name == identity.Name));
        lock (_lock)
        {
            var client = FindClient(identity.Name);
            if (client is null)
                _clients.Add(client = new QueueClient(context, identity, options, payloadCodec, _logger));
            else
                RequireSameOptions(identity, IsCompatibleWith(client));
            client.HandleCount++;
            return client;
        }

        bool IsCompatibleWith(QueueClient open) => AreEquivalent(options, open.Options) && payloadCodec.Type == open.PayloadCodec.Type
            && Equals(payloadCodec.Format, open.PayloadCodec.Format) && identity.ComputeIdWithoutSafety(options) == identity.ComputeIdWithoutSafety(open.Options);
    }

    private Task ReleaseClientAsync(QueueClient client)
    {
        lock (_lock)
        {
            if (--client.HandleCount > 0)
                return Task.CompletedTask;
            _clients.Remove(client);
        }

        return client.CloseAsync();
    }
}
