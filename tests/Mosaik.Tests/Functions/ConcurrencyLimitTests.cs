using Mosaik.Functions;
using Mosaik.Tests.Networking;
using static Mosaik.Tests.Functions.FunctionWorld;

namespace Mosaik.Tests.Functions;

/// <summary>Tests what becomes of a handler's adaptive limit while the calls keep reaching it.</summary>
[Slow]
public sealed class ConcurrencyLimitTests
{
    private const int Recursive = -1, Long = -2, Quick = -3;

    [Fact]
    public void A_limit_does_not_block_recursive_calls() => AfterOverload(async (w, caller) =>
        Assert.Equal(0, (await w.OfferAsync(60, 30, _ => caller.CallAsync(Recursive))).ShareOf(null, from: 15)));

    [Fact]
    public void A_limit_grows_if_calls_are_long_without_a_queue() => AfterOverload(async (w, caller) =>
        Assert.Equal(0, (await w.OfferAsync(30, 160, _ => caller.CallAsync(Long))).ShareOf(null, from: 140)));

    [Fact]
    public void A_lasting_queue_keeps_most_of_its_capacity() => AfterOverload(async (w, caller) =>
        Assert.InRange((await w.OfferAsync(40, 240, number => caller.CallAsync(number % 4))).ShareOf("a"), 0.8 / 2, 1));

    /// <summary>Overloads a pool of four connections, which can finish 20 calls a second, and starts the test while calls still wait.</summary>
    private static void AfterOverload(Func<FunctionWorld, Caller<int, string>, Task> test)
    {
        var log = new ListLogger();
        Run(
            async w =>
            {
                var pool = Enumerable.Repeat(Task.CompletedTask, 4).ToArray();
                w.A.Functions.Serve(Sleep, async (number, call) =>
                {
                    var work = number switch
                    {
                        Recursive => w.DelayAsync(1.5),
                        Long => w.DelayAsync(2.5),
                        Quick => Task.CompletedTask,
                        _ => pool[number] = UseAsync(pool[number], call.CancellationToken),
                    };
                    await work.WaitAsync(call.CancellationToken);
                    call.CancellationToken.ThrowIfCancellationRequested();
                    return number == Recursive ? await w.A.Functions.Caller(Sleep).CallAsync(Quick, call.CancellationToken) : "a";
                });
                await w.ConnectAsync(1);
                var caller = w.Client.Functions.Caller(Sleep, new() { Timeout = TimeSpan.FromSeconds(4) });
                var overload = w.OfferAsync(30, 30, number => caller.CallAsync(number % 4));
                await w.DelayAsync(30);
                Assert.Contains(log.Lines, static line => line.Id == 3511);
                await Task.WhenAll(overload, test(w, caller));

                async Task UseAsync(Task previous, CancellationToken token)
                {
                    await previous;
                    if (!token.IsCancellationRequested)
                        await Task.WhenAny(w.DelayAsync(0.2).WaitAsync(token));
                }
            },
            handlers: new() { LoggerFactory = log });
    }
}
