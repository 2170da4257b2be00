using Mosaik.Codecs.Protocol;
using Mosaik.Jobs.Protocol;
using Mosaik.Services.Driver;
using Mosaik.Services.Protocol;

namespace Mosaik.Jobs.Driver;

/// <summary>
/// Holds the driver and the payload codec that all handles of a work queue share on this node. The codec is null in the CLI, which does not
/// know the payload type.
/// </summary>
internal sealed class QueueInstance(ServiceDefinition definition, ValueCodec? payloadCodec) : ServiceInstance(definition)
{
    public JobDriver Driver { get; set; } = null!; // set before a handle exists

    public ValueCodec? PayloadCodec => payloadCodec;

    /// <summary>Serializes a state machine's job from its payload, options, trace parent and trace state. Null if the payload type is unknown.</summary>
    public Func<object?, JobOptions?, string?, string?, byte[]>? EncodeJob { get; set; }

    /// <summary>Returns null before the driver is set, or if the replica has unloaded jobs to free memory for an incoming snapshot.</summary>
    public override ExportedState? Export() => Driver?.Read(static replica => replica.IsUnloaded ? null : QueueType.Export(replica));

    public override Task PrepareToLeaveAsync() => Task.WhenAll(Driver.StopRemainingWorkersAsync(), Outbox.NodeOutboxes.Of(Driver.Context).FlushAsync(Driver));

    public override ValueTask CloseAsync() => Driver.DisposeAsync();
}
