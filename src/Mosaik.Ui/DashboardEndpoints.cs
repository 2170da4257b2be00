using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Mosaik.Monitoring.Driver;
using Mosaik.Monitoring.Protocol.Presentation;

namespace Mosaik.Ui;

/// <summary>Handles the endpoints of <c>MapMosaikUi</c>, which show the status of the cluster.</summary>
/// <param name="nodeKey">The service key of the node.</param>
internal sealed class DashboardEndpoints(string? nodeKey)
{
    private static readonly TimeSpan CompleteOverviewTimeout = TimeSpan.FromSeconds(5);

    private readonly DashboardGuard _guard = new();
    private int _openStreamCount;

    public static async Task WriteStateAsync(DashboardRequest request)
    {
        var watcher = request.Node.Monitor.SharedWatcher.GetOrStart();
        var overview = await watcher.WaitUntilSettledAsync(CompleteOverviewTimeout, request.RequestAborted).ConfigureAwait(false);
        await request.WriteAsync("application/json", OverviewJson.Format(overview)).ConfigureAwait(false);
    }

    public static Task WritePageAsync(DashboardRequest request)
    {
        request.Node.Monitor.SharedWatcher.GetOrStart(); // start monitoring now, so that data is ready when the page requests it
        return request.WritePageAsync("overview");
    }

    public RequestDelegate WithAccessCheck(Func<DashboardRequest, Task> handler) => DashboardRequest.CreateDelegate(nodeKey, async request =>
    {
        if (await _guard.GetDenialReasonAsync(request.Context).ConfigureAwait(false) is { } denialReason)
            throw new BadHttpRequestException(denialReason, StatusCodes.Status403Forbidden);
        var source = request.Context.GetEndpoint()?.Metadata.GetMetadata<DashboardSource>();
        if (source is { IsDevelopmentOnly: true } && !source.IsAvailable(request.Context))
            throw new BadHttpRequestException("Application data is available only through MapMosaikJobs and MapMosaikData.", StatusCodes.Status403Forbidden);
        await handler(request).ConfigureAwait(false);
    });

    /// <summary>Sends one event per update until the browser disconnects or the host begins to stop.</summary>
    public async Task StreamEventsAsync(DashboardRequest request)
    {
        var context = request.Context;
        var sharedWatcher = request.Node.Monitor.SharedWatcher; // collects the status of all nodes, once for all dashboards
        var stoppingToken = context.RequestServices.GetService<IHostApplicationLifetime>()?.ApplicationStopping ?? default;
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(context.RequestAborted, stoppingToken);
        try
        {
            if (Interlocked.Increment(ref _openStreamCount) > DashboardPage.MaxConnectedDashboards)
                throw new BadHttpRequestException("Too many dashboards are open. Close one and try again.", StatusCodes.Status503ServiceUnavailable);

            var watcher = sharedWatcher.GetOrStart();
            var feed = new DashboardFeed(watcher.History);
            context.Response.ContentType = "text/event-stream";
            context.Response.Headers["X-Accel-Buffering"] = "no"; // disables nginx buffering
            context.Features.Get<IHttpResponseBodyFeature>()?.DisableBuffering();
            var overview = watcher.Overview;
            while (true)
            {
                var eventBytes = DashboardPage.EncodeServerSentEvent(feed.CreateNextMessage(overview));
                await context.Response.Body.WriteAsync(eventBytes, stop.Token).ConfigureAwait(false);
                await context.Response.Body.FlushAsync(stop.Token).ConfigureAwait(false);
                overview = await sharedWatcher.GetOrStart().WaitForNextAsync(stop.Token).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException) when (stop.IsCancellationRequested)
        {
            // The browser has disconnected, or the host is stopping.
        }
        finally
        {
            Interlocked.Decrement(ref _openStreamCount);
        }
    }
}
