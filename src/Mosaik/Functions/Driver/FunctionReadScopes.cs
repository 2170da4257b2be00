using System.Runtime.CompilerServices;
using Mosaik.Collections.Driver;

namespace Mosaik.Functions.Driver;

/// <summary>Gives handlers and callers their read scopes, on a node with read-your-writes. Functions need no quorum, so these scopes tolerate outages.</summary>
internal static class FunctionReadScopes
{
    private static readonly ConditionalWeakTable<CallerDriver, ReadProfile> CallerProfiles = [];

    /// <summary>Returns a handler that sees the writes that preceded each of its calls.</summary>
    public static Func<TRequest, CallContext, ValueTask<TResponse>> Wrap<TRequest, TResponse>(
        FunctionsContext context, Func<TRequest, CallContext, ValueTask<TResponse>> handler)
    {
        var profile = new ReadProfile();
        return context.UsesReadYourWrites ? RunAsync : handler;

        async ValueTask<TResponse> RunAsync(TRequest request, CallContext call)
        {
            using var scope = ReadScope.Begin();
            scope.ToleratesOutages = true;
            await scope.PrepareAsync(profile, call.CancellationToken).ConfigureAwait(false);
            return await handler(request, call).ConfigureAwait(false);
        }
    }

    /// <summary>Ensures that the reply has a scope to restart. The scope reaches the application only through methods that are not async.</summary>
    public static void OnCalling(CallerDriver driver)
    {
        if (driver.Context.UsesReadYourWrites)
            ReadScope.GetOrBegin(CallerProfiles.GetValue(driver, static _ => new()), toleratesOutages: true);
    }
}
