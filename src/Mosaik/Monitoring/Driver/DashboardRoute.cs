using System.Collections.Concurrent;
using System.Runtime.CompilerServices;

namespace Mosaik.Monitoring.Driver;

/// <summary>Records where an application has mapped the dashboard, so that the hosting package can log the address at startup.</summary>
/// <remarks>
/// The dashboard and hosting packages do not reference each other, and routes are mapped after the service container has been built.
/// Both packages therefore identify the application by its <c>IHostApplicationLifetime</c> instance.
/// </remarks>
internal sealed record DashboardRoute(string? NodeKey, string Path)
{
    private static readonly ConditionalWeakTable<object, ConcurrentQueue<DashboardRoute>> Routes = [];

    /// <summary>Returns the first path that the application has mapped for the node, or null.</summary>
    public static string? Find(object application, string? nodeKey) =>
        Routes.TryGetValue(application, out var routes) ? routes.FirstOrDefault(route => route.NodeKey == nodeKey)?.Path : null;

    public void Register(object application) => Routes.GetValue(application, static _ => []).Enqueue(this);
}
