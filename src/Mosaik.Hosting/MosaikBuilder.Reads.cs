using Mosaik.Hosting.Driver;

namespace Mosaik.Hosting;

/// <content>Controls read-your-writes, which every host has by default.</content>
public sealed partial class MosaikBuilder
{
    /// <summary>
    /// Chooses whether web requests, hub invocations, jobs, function handlers, lock holders and leader-only services see every write to a table
    /// or collection that was acknowledged before they began, on any replica. That is the default, so call this method only to turn it off.
    /// </summary>
    /// <remarks>
    /// Each collection that is read costs one round trip to its leader, which concurrent readers share. Without a quorum, the read throws, and a
    /// request gets 503 Service Unavailable. Objects with <c>Safety.Available</c>, caches and health probes never wait. The last call applies to
    /// all nodes of the host. To exempt only one endpoint or handler, use <c>AllowStaleReads</c>.
    /// </remarks>
    /// <param name="enabled">False makes synchronous reads return this replica's data without waiting, even if it is stale.</param>
    /// <returns>This builder.</returns>
    public MosaikBuilder UseReadYourWrites(bool enabled = true)
    {
        ReadYourWritesRegistration.GetOrAdd(Services).SetEnabled(enabled);
        return this;
    }

    /// <summary>
    /// Lets a web application start without the package <c>MosaikNet.AspNetCore</c>. Its jobs, function handlers, lock holders and leader-only
    /// services then have read-your-writes, but its web requests do not.
    /// </summary>
    /// <remarks>Use this method in a worker that serves only probes or metrics over HTTP. If the package is referenced, requests are covered too.</remarks>
    /// <returns>This builder.</returns>
    public MosaikBuilder UseReadYourWritesInWorkers()
    {
        ReadYourWritesRegistration.GetOrAdd(Services).MayOmitRequests = true;
        return UseReadYourWrites();
    }
}
