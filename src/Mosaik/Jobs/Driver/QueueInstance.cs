using Mosaik.Codecs.Protocol;
using Mosaik.Jobs.Protocol;
using Mosaik.Services.Driver;
using Mosaik.Services.Protocol;

namespace Mosaik.Jobs.Driver;

/// <summary>Holds the driver and the payload codec that all handles of a work queue share on this node. The CLI has no codec.</summary>
internal sealed class QueueInstance(ServiceDefinition definition, ValueCodec? values) : ServiceInstance(definition)
{
    public JobDriver Driver { get; set; } = null!; // set before a handle exists

    public ValueCodec? Values => values;

    public override ExportedState? Export() => Driver?.Read(static table => table.IsUnloaded ? null : QueueType.Export(table)); // an operator may ask before Driver is set

    public override ValueTask CloseAsync() => Driver.DisposeAsync();
}
