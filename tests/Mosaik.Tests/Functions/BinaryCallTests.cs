using Mosaik.Functions;
using Mosaik.Primitives;

namespace Mosaik.Tests.Functions;

/// <summary>Calls use the binary form while all handlers have the caller's types, and otherwise JSON.</summary>
public sealed class BinaryCallTests
{
    private const int Count = 1000;
    private static readonly FunctionDefinition<bool[], bool[]> Echo = new("echo");
    private static readonly FunctionDefinition<bool?[], bool?[]> OtherEcho = new("echo");
    private static readonly bool[] Request = new bool[Count]; // 3,500 bytes with its padding, or 6,000 in JSON

    [Fact]
    public void A_handler_with_another_type_changes_the_format_while_it_serves() => Run(static async world =>
    {
        world.A.Functions.Serve(Echo, static (request, _) => request);
        var caller = world.Client.Functions.Caller(Echo);
        await caller.When.Available();
        Assert.InRange(await MeasureAsync(), 7 * Count, 8 * Count);

        var other = world.B.Functions.Serve(OtherEcho, static (request, _) => request);
        await caller.When.Available().AtLeast(2);
        Assert.InRange(await MeasureAsync(), 9 * Count, 13 * Count);

        await other.DisposeAsync();
        await world.DelayAsync(1);
        Assert.InRange(await MeasureAsync(), 7 * Count, 8 * Count);

        async Task<long> MeasureAsync()
        {
            var before = world.World.SentBytes;
            for (var i = 0; i < 100; i++)
                Assert.Equal(Request, await caller.CallAsync(Request));
            return (world.World.SentBytes - before) / 100;
        }
    });

    [Theory]
    [InlineData(8 * Count, true)]
    [InlineData(5 * Count, false)]
    public void A_waiting_call_reaches_a_handler_that_needs_json_if_its_json_fits(int maxMessageBytes, bool fits) => Run(async world =>
    {
        var release = new TaskCompletionSource<bool[]>();
        world.A.Functions.Serve(Echo, (_, _) => release.Task, new HandlerOptions { MaxConcurrentCalls = 1 });
        var caller = world.Client.Functions.Caller(Echo);
        await caller.When.Available();
        var (running, waiting) = (caller.CallAsync(Request).AsTask(), caller.CallAsync(Request).AsTask());

        world.B.Functions.Serve(new FunctionDefinition<bool?[], bool?[]>("echo") { MaxMessageBytes = maxMessageBytes }, static (request, _) => request);
        await caller.When.Available().AtLeast(2);
        await world.DelayAsync(1);
        Assert.Equal(fits, waiting.IsCompleted);
        release.SetResult([]);
        Assert.Empty(await running);
        Assert.Equal(fits ? Request : [], await waiting);
    });

    private static void Run(Func<FunctionWorld, Task> test) => FunctionWorld.Run(test, new() { Format = DatumFormat.Json() }, new() { Format = DatumFormat.Json() });
}
