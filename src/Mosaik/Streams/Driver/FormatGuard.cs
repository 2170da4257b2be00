using Mosaik.Diagnostics;
using Mosaik.Discovery;
using Mosaik.Discovery.Driver.Readiness;
using Mosaik.Discovery.Protocol.Readiness;
using Mosaik.Primitives;

namespace Mosaik.Streams.Driver;

/// <summary>
/// Reports producers whose messages a consumer cannot receive because they use another serialization format. If the application has not set
/// its format explicitly, the node also reports not ready, which halts the rolling update that caused the mismatch.
/// </summary>
internal sealed class FormatGuard(StreamContext context, StreamId stream, FormatMismatch mismatch) : IReadinessComponent, IDisposable
{
    private IDisposable? _findingsRegistration;
    private volatile bool _isAdopted;

    public string Kind => "stream";

    public string Name => stream.Describe();

    /// <summary>True if the consumer uses the node's default format, and the application has not set that default explicitly.</summary>
    public bool AffectsReadiness => context.IsFormatImplicit && mismatch.UsesNodeFormat;

    // Each format has its own stream id, and mismatch.Id is this stream's id in the other format.
    private IEnumerable<PeerInfo> MismatchedProducers => _isAdopted && !MayBeUnreadableToReplicas
        ? []
        : context.Discovery.Catalog.PeersOf(mismatch.Id).Where(peer => peer.Id != context.LocalId && !peer.Entry.HasStream(stream));

    // A node that also produces the stream is probably replacing those producers, whose release may not adopt its format in return.
    private bool MayBeUnreadableToReplicas => AffectsReadiness && context.Discovery.Driver.Local.Entry.HasStream(stream);

    /// <summary>Registers the health checks. Called at the first mismatch, so that consumers without a mismatch add no overhead.</summary>
    /// <param name="isAdopted">Whether the consumer receives the other format too.</param>
    public void Activate(bool isAdopted)
    {
        _isAdopted = isAdopted;
        if (_findingsRegistration is not null)
            return;
        _findingsRegistration = context.Discovery.Driver.Node.Findings.Register(ReadFindings);
        context.Discovery.Driver.Readiness.Add(this);
    }

    /// <summary>Ignores producers that started after this node, so that a rollback does not take the serving replicas out of service.</summary>
    public ComponentReadiness CheckReadiness(ReadinessContext readinessContext)
    {
        if (!MismatchedProducers.Any(peer => peer.StartedAt < context.Discovery.Driver.Local.Entry.StartedAt))
            return ComponentReadiness.Ready;
        return ComponentReadiness.NotReady(
            "uses JSON, the default format, but running nodes use postcard. To exchange messages with these "
            + "nodes, set Mosaik:Format to Postcard (Format = DatumFormat.Postcard in code). To change the format and lose messages during the update, set it to Json");
    }

    public void Dispose()
    {
        if (_findingsRegistration is null)
            return;
        _findingsRegistration.Dispose();
        context.Discovery.Driver.Readiness.Remove(this);
    }

    private IEnumerable<Finding> ReadFindings()
    {
        if (!MismatchedProducers.Any())
            yield break;
        yield return new Finding(
            "format-mismatch", FindingLevel.Degraded, $"{Name} is open with two formats.",
            $"Some nodes use {mismatch.ProducerFormat}, and others use {mismatch.ConsumerFormat}.",
            "Nodes with different formats do not receive each other's messages or cache updates.",
            "Set the same Format on all nodes. The default is Json. It is Postcard with RustCompatible, and in Mosaik 0.3 without AddMosaikCluster or SafeDefaults.");
    }
}
