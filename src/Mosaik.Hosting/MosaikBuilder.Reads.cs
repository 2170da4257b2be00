using Microsoft.Extensions.DependencyInjection.Extensions;
using Mosaik.Hosting.Driver;

namespace Mosaik.Hosting;

/// <content>Enables read-your-writes outside web requests.</content>
public sealed partial class MosaikBuilder
{
    /// <summary>
    /// Makes jobs, function handlers and leader-only services see every write to a table or collection that was acknowledged before they began,
    /// on any replica. Code that acquires a lock or calls a function also sees the writes that preceded the grant or the reply.
    /// </summary>
    /// <remarks>
    /// Use this method in a worker service. A web application calls <c>UseReadYourWrites</c> instead, which also covers requests and hubs.
    /// Each collection that is read costs one round trip to its leader, and the read throws without a quorum. The call applies to all nodes of
    /// the host.
    /// </remarks>
    /// <returns>This builder.</returns>
    public MosaikBuilder UseReadYourWritesInWorkers()
    {
        Services.TryAddSingleton(new ReadYourWritesMarker());
        return this;
    }
}
