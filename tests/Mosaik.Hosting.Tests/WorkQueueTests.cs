using System.Diagnostics;
using System.Net;
using System.Threading.Channels;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.TestHost;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Mosaik.Jobs;
using Mosaik.Networking;

namespace Mosaik.Hosting.Tests;

public sealed class WorkQueueTests
{
    private readonly Channel<Delivery> _deliveries = Channel.CreateUnbounded<Delivery>();

    [Fact]
    public async Task Each_attempt_has_its_own_scope_and_continues_the_trace_of_the_enqueuer()
    {
        using var request = new Activity("request").Start();
        using var listener = new ActivityListener
        {
            ShouldListenTo = static source => source.Name == "Mosaik",
            Sample = (ref options) => options.TraceId == request.TraceId ? ActivitySamplingResult.AllData : ActivitySamplingResult.None,
        };
        ActivitySource.AddActivityListener(listener);
        await using var app = await StartAsync(static queue => queue.AddWorker<Worker>(consumerGroup: "one").AddWorker<Worker>(consumerGroup: "two"));
        await app.Services.GetRequiredService<WorkQueue<string>>().EnqueueAsync("mail");

        Delivery[] both = [await NextAsync(), await NextAsync()];
        await app.StopAsync();

        Assert.NotSame(both[0].Worker, both[1].Worker);
        Assert.All(both, one => Assert.Equal((true, request.TraceId, "process jobs"), (one.Worker.IsDisposed, one.Span?.TraceId, one.Span?.DisplayName)));
        Assert.All(both, one => Assert.NotEqual(request.SpanId, one.Span?.ParentSpanId));
    }

    [Theory, InlineData("complete", null), InlineData("stop", null), InlineData("fail", "dead_letter"), InlineData("throw", "System.IO.IOException")]
    public async Task A_process_span_has_a_link_and_the_baggage_and_is_an_error_only_if_the_job_failed(string action, string? errorType)
    {
        await using var app = await StartAsync(static _ => { });
        using var request = new Activity("request") { TraceStateString = "a=b" }.AddBaggage("te:nant", "ä,=; b").AddBaggage("large", new string('ä', 900)).Start();
        var ended = new TaskCompletionSource<Activity>(TaskCreationOptions.RunContinuationsAsynchronously);
        using var listener = new ActivityListener
        {
            ShouldListenTo = static source => source.Name == "Mosaik",
            Sample = (ref options) => options.TraceId == request.TraceId ? ActivitySamplingResult.AllData : ActivitySamplingResult.None,
            ActivityStopped = span => _ = span.TraceId == request.TraceId && span.DisplayName == "process jobs" && ended.TrySetResult(span),
        };
        ActivitySource.AddActivityListener(listener);
        var queue = app.Services.GetRequiredService<WorkQueue<string>>();
        await queue.EnqueueAsync(action);
        using var stop = new CancellationTokenSource();
        var working = queue.ProcessAsync(
            (job, token) => action switch
            {
                "fail" => job.FailAsync("bad address").AsTask(),
                "throw" => throw new IOException(),
                "stop" => Task.WhenAll(stop.CancelAsync(), Task.Delay(Timeout.Infinite, token)),
                _ => Task.CompletedTask,
            },
            new() { DrainTimeout = TimeSpan.Zero },
            stop.Token);

        var process = await ended.Task.WaitAsync(BusyMachine.Timeout);
        Assert.Equal((errorType, errorType is not null), (process.GetTagItem("error.type") as string, process.Status == ActivityStatusCode.Error));
        Assert.Equal((process.ParentSpanId, "a=b"), (Assert.Single(process.Links).Context.SpanId, process.TraceStateString));
        Assert.Equal(new("te:nant", "ä,=; b"), Assert.Single(process.Baggage));
        await stop.CancelAsync();
        await Task.WhenAny(working);
    }

    [Fact]
    public async Task A_shutdown_returns_the_job_that_outlasts_the_drain_timeout()
    {
        await using var app = await StartAsync(static queue => queue.AddWorker<Worker>(configure: static options => options with { DrainTimeout = TimeSpan.FromMilliseconds(50) }));
        var queue = app.Services.GetRequiredService<WorkQueue<string>>();
        await queue.EnqueueAsync("endless");
        await NextAsync();

        await app.StopAsync();

        Assert.True(queue.GetStatistics().ConsumerGroups is [{ Waiting: 1, Running: 0, Workers: 0, FailedPerSecond: 0 }]);
    }

    [Fact]
    public async Task A_recurring_job_has_the_time_of_its_zone()
    {
        var zone = TimeZoneInfo.CreateCustomTimeZone("ahead", TimeSpan.FromHours(5.5), null, null);
        await using var app = await StartAsync(queue => queue.AddWorker<Worker>().AddRecurringJob("tick", "* * * * * *", static at => $"{at.Offset}", zone));

        Assert.True((await NextAsync()).Job is { Key: "tick", Value: "05:30:00" });
        await app.StopAsync();
    }

    [Fact]
    public async Task Mistakes_fail_before_a_job_runs()
    {
        var queue = new ServiceCollection().AddMosaik("shop").AddWorkQueue<string>("jobs").AddWorker<Worker>();
        Assert.Throws<InvalidOperationException>(() => queue.AddWorker<Worker>());
        Assert.All(["61 * * * *", "daily", "0 0 30 2 *", "H * * * *"], cron => Assert.Throws<ArgumentException>(() => queue.AddRecurringJob("a", cron, static _ => "")));

        using var noQuorum = Hosts.Build(static services => services.AddMosaik("shop", Hosts.FastShutdown).AddWorkQueue<string>("jobs"));
        Assert.Contains("Mosaik:Replicas", (await Assert.ThrowsAsync<MosaikConfigurationException>(() => noQuorum.StartAsync())).Message, StringComparison.Ordinal);
        using var noDependency = Hosts.Build(static services => services.AddMosaik("shop", Hosts.FastShutdown).AddWorkQueue<string>("jobs").AddWorker<Worker>(), "Replicas=1");
        await Assert.ThrowsAsync<InvalidOperationException>(() => noDependency.StartAsync());
    }

    [Fact]
    public async Task The_page_shows_a_dead_letter_as_text_and_changes_it_only_for_its_own_forms()
    {
        await using var app = await StartAsync(static queue => queue.AddWorker<Worker>());
        var queue = app.Services.GetRequiredService<WorkQueue<string>>();
        await queue.EnqueueAsync("<b>", new() { Id = "<b>", Key = "<b>" });
        await NextAsync();
        using var client = app.GetTestClient();

        Assert.Contains(@"\u003Cb\u003E failed", await client.GetStringAsync(new Uri("/jobs?view=jobs&state=DeadLetter", UriKind.Relative)), StringComparison.Ordinal);
        string[] buttons = ["?queue=jobs&action=requeue&group=default&job=1", "?queue=jobs&action=remove&group=default&job=1"];
        Assert.Equal(HttpStatusCode.Forbidden, await PostAsync("/bare" + buttons[1], "http://localhost"));
        Assert.Equal(HttpStatusCode.Forbidden, await PostAsync("/jobs" + buttons[1], "http://localhost:81"));
        Assert.Equal(HttpStatusCode.BadRequest, await PostAsync("/jobs?action=remove", "http://localhost"));
        Assert.Equal(HttpStatusCode.OK, await PostAsync("/jobs" + buttons[0], "http://localhost"));
        await NextAsync();
        Assert.Equal(HttpStatusCode.OK, await PostAsync("/jobs" + buttons[1], "http://localhost"));
        Assert.Empty(queue.GetDeadLetters());
        await app.StopAsync();

        async Task<HttpStatusCode> PostAsync(string path, string origin)
        {
            using var request = new HttpRequestMessage(HttpMethod.Post, path) { Headers = { { "Origin", origin } } };
            using var response = await client.SendAsync(request);
            return response.StatusCode;
        }
    }

    private Task<Delivery> NextAsync() => _deliveries.Reader.ReadAsync().AsTask().WaitAsync(BusyMachine.Timeout);

    private async Task<WebApplication> StartAsync(Action<WorkQueueBuilder<string>> configure)
    {
        var builder = WebApplication.CreateSlimBuilder();
        builder.WebHost.UseTestServer();
        builder.Logging.ClearProviders();
        builder.Configuration.AddInMemoryCollection([new("Mosaik:Listen", "127.0.0.1:0"), new("Mosaik:Replicas", "1")]);
        builder.Services.AddSingleton(_deliveries).AddAuthorization();
        configure(builder.Services.AddProtocolNode("shop", Hosts.FastShutdown)
            .AddWorkQueue<string>("jobs", static options => options with { WriteTimeout = BusyMachine.Timeout, Lease = BusyMachine.Timeout }));
        var app = builder.Build();
        app.MapMosaikJobs("/jobs").RequireAuthorization(static policy => policy.RequireAssertion(static _ => true));
        app.MapMosaikJobs("/bare");
        await app.StartAsync();
        return app;
    }

    private sealed record Delivery(Job<string> Job, Worker Worker, Activity? Span);

    private sealed class Worker(Channel<Delivery> deliveries) : IWorker<string>, IDisposable
    {
        public bool IsDisposed { get; private set; }

        public async Task RunAsync(Job<string> job, CancellationToken cancellationToken)
        {
            if (job.Value == "<b>")
                await job.FailAsync("<b> failed");
            await deliveries.Writer.WriteAsync(new Delivery(job, this, Activity.Current), cancellationToken);
            if (job.Value == "endless")
                await Task.Delay(Timeout.Infinite, cancellationToken);
        }

        public void Dispose() => IsDisposed = true;
    }
}
