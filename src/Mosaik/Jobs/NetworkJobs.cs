using Microsoft.Extensions.Logging;
using Mosaik.Codecs.Json;
using Mosaik.Codecs.Protocol;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Layouts;
using Mosaik.Jobs.Driver;
using Mosaik.Networking;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;

namespace Mosaik.Jobs;

/// <summary>Opens durable work queues on a node, through <c>network.Jobs</c>. This class is thread-safe.</summary>
public sealed class NetworkJobs
{
    private readonly Lock _lock = new();
    private readonly List<JobDriver> _open = [];
    private readonly NetworkGroups _groups;
    private readonly ILogger _logger;
    private readonly WireNameResolver _names;

    internal NetworkJobs(NetworkGroups groups, ILogger logger) => (_groups, _logger, _names) = (groups, logger, new WireNameResolver(logger));

    /// <summary>The open queues.</summary>
    internal List<JobDriver> Opened
    {
        get
        {
            lock (_lock)
            {
                _open.RemoveAll(static queue => queue.IsClosed);
                return [.. _open];
            }
        }
    }

    /// <summary>Opens a work queue. The method returns immediately, and the queue's calls wait until it is online.</summary>
    /// <typeparam name="T">The type of the jobs' payload.</typeparam>
    /// <param name="name">The name of the queue, with up to 64 characters. No collection may have the same name.</param>
    /// <param name="options">The options, or null for the defaults.</param>
    /// <returns>The queue. A node opens a queue once, and shares this handle.</returns>
    /// <exception cref="MosaikConfigurationException">An option is invalid, or neither the node nor the options specify a quorum.</exception>
    /// <exception cref="InvalidOperationException">The queue is already open on this node.</exception>
    public WorkQueue<T> WorkQueue<T>(string name, WorkQueueOptions? options = null)
    {
        ArgumentNullException.ThrowIfNull(name);
        OptionCheck.Name(name, nameof(name));
        options ??= new WorkQueueOptions();
        var format = options.Format ?? (_groups.Context.DefaultFormat is { IsPostcard: false } chosen ? chosen : DatumFormat.Json());
        var values = ValueCodec.Create<T>(format, StoreId.From(name));
        return new WorkQueue<T>(Open(new QueueIdentity(name, options.Secret, format.WireName ?? _names.Resolve(typeof(T))), options, values.LayoutWith([])), values);
    }

    /// <summary>Opens a queue without its payload type.</summary>
    internal JobDriver Open(QueueIdentity identity, WorkQueueOptions options, Layout? layout)
    {
        options.Validate();
        var safety = options.Safety ?? _groups.DefaultSafety;
        OptionCheck.Require(
            safety != Safety.Available, nameof(options.Safety),
            $"of the work queue \"{identity.Name}\" must be Majority or Strict, or both sides of a network partition could run the same job. "
            + "Set Mosaik:Replicas (NetworkOptions.Replicas) to the number of voting replicas: usually 3, or 1 for a single process");
        var group = new GroupOptions
        {
            Safety = safety,
            Role = options.Role,
            AgreesOnTime = true,
            IsTraced = false,
            Format = DatumFormat.Postcard,
            IsStored = options.IsStored,
            AllowBootstrap = options.AllowBootstrap,
            AllowEmptyStart = options.AllowEmptyStart,
            AffectsReadiness = options.AffectsReadiness,
            Label = QueueIdentity.LabelPrefix + identity.Type,
            Collection = (identity.Name, IsReported: options.Secret is null),
            Layouts = layout is null ? null : new GroupLayouts(layout),
        };
        if (options is { IsStored: null, Role: GroupRole.Voter } && _groups.Context.Data is null)
            JobsLog.NotStored(_logger, identity.Name);
        lock (_lock)
        {
            if (Opened.Exists(queue => queue.Name == identity.Name))
                throw new InvalidOperationException($"The work queue \"{identity.Name}\" is already open on this node. Share its handle, or dispose it first.");
            _open.Add(new JobDriver(_groups, identity, options, group, _logger) { PayloadForm = JsonForm.Of(identity.Type, "value", layout) });
            return _open[^1];
        }
    }
}
