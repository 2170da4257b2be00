using Mosaik.Functions;

namespace Mosaik.Tests.Functions;

/// <summary>Offers calls at a fixed rate, whatever has become of the earlier calls.</summary>
internal static class CallLoad
{
    public static async Task<CallResult[]> OfferAsync(this FunctionWorld w, int perSecond, int seconds, Func<int, ValueTask<string>> call)
    {
        var (start, calls) = (w.World.Time.GetTimestamp(), new List<Task<CallResult>>());
        for (var i = 0; i < perSecond * seconds; i++)
        {
            if (TimeSpan.FromMilliseconds(1000L * i / perSecond) - w.World.Time.GetElapsedTime(start) is { Ticks: > 0 } wait)
                await w.World.DelayAsync(wait);
            calls.Add(CallAsync(i));
        }

        return await Task.WhenAll(calls);

        async Task<CallResult> CallAsync(int number)
        {
            var second = (double)number / perSecond;
            try
            {
                return new(second, await call(number), null);
            }
            catch (FunctionException error)
            {
                return new(second, null, error.Outcome);
            }
            catch (OperationCanceledException)
            {
                return new(second, null, CallOutcome.Unknown);
            }
        }
    }

    /// <summary>Returns the share of the calls from the given second on that the given node has answered. Null stands for the failed calls.</summary>
    public static double ShareOf(this CallResult[] calls, string? node, double from = 0) =>
        calls.Where(call => call.Second >= from).Average(call => call.Node == node ? 1.0 : 0);
}

internal sealed record CallResult(double Second, string? Node, CallOutcome? Outcome);
