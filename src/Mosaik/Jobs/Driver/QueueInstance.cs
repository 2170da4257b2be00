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

    public override ExportedState? Export() => Driver?.Read(static replica => replica.IsUnloaded ? null : QueueType.Export(replica)); // Driver may not be set yet

    public override Task PrepareToLeaveAsync() => Driver.StopRemainingWorkersAsync();

    public override ValueTask CloseAsync() => Driver.DisposeAsync();
}
