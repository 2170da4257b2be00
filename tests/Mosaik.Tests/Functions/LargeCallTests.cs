using Mosaik.Functions;
using Mosaik.Testing;
using static Mosaik.Tests.Functions.FunctionWorld;

namespace Mosaik.Tests.Functions;

/// <summary>Tests bursts of more large requests than a connection transfers at a time.</summary>
public sealed class LargeCallTests
{
    private const int Transfers = 8, Huge = 3_000_000, Large = 17_000;

    private static readonly FunctionDefinition<byte[], int> Upload = new("upload");

    private readonly List<int> _started = [];

    [Fact]
    public void Unsent_requests_leave_a_crashed_handler() => Run(async w =>
    {
        var caller = await ConnectAsync(w.Client, w.A);
        w.World.Crash(w.A);
        var inTransit = Send(caller, Transfers, Huge);
        var unsent = Task.WhenAll(Send(caller, 20, Large));
        Serve(w.B);
        Assert.InRange(await w.MeasureAsync(unsent), 0, 5);
        foreach (var call in inTransit)
            await FailsAsync(new ValueTask<int>(call), CallOutcome.Unknown, "interrupted");
        Assert.Equal(Enumerable.Repeat(Large, 20), _started);
    });

    [Fact]
    public void Unsent_requests_are_not_uploaded_to_a_stopped_handler() => Run(async w =>
    {
        var handler = Serve(w.A);
        var caller = w.Client.Functions.Caller(Upload);
        await caller.When.Available();
        SlowDown(w);
        var inTransit = Send(caller, Transfers, Huge);
        var unsent = Task.WhenAll(Send(caller, 20, Large));
        await handler.DisposeAsync();
        Serve(w.Client);
        Assert.InRange(await w.MeasureAsync(unsent), 0, 0.15);
        await Task.WhenAll(inTransit);
        Assert.Equal(Transfers + 20, _started.Count);
    });

    [Fact]
    public void Unsent_requests_time_out_as_not_started_and_evict_no_cancellation() => Run(async w =>
    {
        await ConnectAsync(w.Client, w.A);
        SlowDown(w);
        var caller = w.Client.Functions.Caller(Upload, new() { Timeout = TimeSpan.FromMilliseconds(10) });
        var inTransit = Send(caller, Transfers, Huge);
        var unsent = Send(caller, 300, Large);
        await w.DelayAsync(10);
        Assert.Empty(_started);
        foreach (var call in inTransit)
            await FailsAsync(new ValueTask<int>(call), CallOutcome.Unknown, "timed out");
        foreach (var call in unsent)
            await FailsAsync(new ValueTask<int>(call), CallOutcome.NotStarted, "still queued");
    });

    [Fact]
    public void A_small_local_call_overtakes_large_local_calls() => Run(async w =>
    {
        var caller = await ConnectAsync(w.A, w.A);
        await Task.WhenAll(Send(caller, 20, 300_000).Concat(Send(caller, 1, 1)));
        Assert.InRange(_started.IndexOf(1), 0, 5);
    });

    private static void SlowDown(FunctionWorld w) =>
        w.World.Links.Default = new LinkConditions { MinLatency = TimeSpan.FromMilliseconds(100), MaxLatency = TimeSpan.FromMilliseconds(100) };

    private static Task<int>[] Send(Caller<byte[], int> caller, int count, int bytes) =>
        [.. Enumerable.Repeat(new byte[bytes], count).Select(request => caller.CallAsync(request).AsTask())];

    private FunctionHandler Serve(Network node) => node.Functions.Serve(Upload, (request, _) =>
    {
        _started.Add(request.Length);
        return request.Length;
    });

    private async Task<Caller<byte[], int>> ConnectAsync(Network client, Network server)
    {
        Serve(server);
        var caller = client.Functions.Caller(Upload);
        await caller.When.Available();
        return caller;
    }
}
