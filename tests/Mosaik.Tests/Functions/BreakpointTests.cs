using Mosaik.Functions;
using static Mosaik.Tests.Functions.FunctionWorld;

namespace Mosaik.Tests.Functions;

/// <summary>The timeout of a call while a debugger is attached.</summary>
public sealed class BreakpointTests
{
    [Theory, InlineData(false), InlineData(true)]
    public void A_debugger_lengthens_only_the_default_timeout(bool isOwnHandler) => Run(async w =>
    {
        w.Serve(isOwnHandler ? w.Client : w.B);
        var caller = await w.ConnectAsync(handlers: 1);
        await FailsAsync(caller.CallAsync(70_000), CallOutcome.Unknown, "timed out after 30 s");

        w.Client.Local.IsDebugged = true;
        Assert.Equal("b", await caller.CallAsync(70_000));
        Assert.Equal("b", await w.Client.Functions.Caller(Sleep, new() { MaxWaitingCalls = 5 }).CallAsync(70_000));
        await FailsAsync(w.Client.Functions.Caller(Sleep, new() { Timeout = TimeSpan.FromSeconds(30) }).CallAsync(70_000), CallOutcome.Unknown, "timed out after 30 s");
    });

    [Fact]
    public void A_missing_handler_is_reported_as_soon_as_without_a_debugger() => Run(async w =>
    {
        w.Client.Local.IsDebugged = true;
        await FailsAsync(w.Client.Functions.Caller(Sleep).CallAsync(0), CallOutcome.NotStarted, "timed out after 30 s");
    });
}
