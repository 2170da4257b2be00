using System.Diagnostics;
using System.Security.Cryptography;
using Mosaik.Functions;
using Mosaik.Groups.Driver.Calls;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Tickets;
using static Mosaik.Tests.Functions.FunctionWorld;

namespace Mosaik.Tests.Functions;

/// <summary>Tests the ways to define, serve and call a function.</summary>
public sealed class FunctionApiTests
{
    private static readonly FunctionDefinition<string, string, int> Echo = new("echo");
    private static readonly JwtKey Key = JwtKey.Hmac(SHA256.HashData("secret"u8));

    [Fact]
    public void Ids_are_those_of_Rust()
    {
        Assert.Equal("e7298130c9d1beff7a505dda3150cd5fe739115686c7e7abb9e9008e4ee0ac19", new FunctionDefinition<string, ulong>().Id.ToString());
        Assert.Equal(
            "1164b061272a9d6303e95ddbc026a57fe3527c60ba57d7e9c95ccd978219c744",
            new FunctionDefinition<string, ulong>("rprobe::calls::Length" + WireNames.Of<string>() + WireNames.Of<ulong>()).Id.ToString());
        var quote = new FunctionDefinition<string, ulong>("pricing.quote");
        Assert.Equal("8622c6b33528e15ce235b307aa4f8c08cec1875021096bedcf880de03efaae0c", quote.Id.ToString());
        quote = quote with { CallerTickets = [new JwtValidator(Key) { Issuers = ["callers"] }] };
        Assert.Equal("b963db0d6356ef06f447ada8cd19a2e1f10b59a84a08d61c7dba9d19cb908f79", quote.Id.ToString());
        quote = quote with { HandlerTickets = [new JwtValidator(Key) { Issuers = ["handlers"] }] };
        Assert.Equal("3797b91d9ee96b28adb54c979786083901fdcbc7124b41a5f04431b0628e9849", quote.Id.ToString());
    }

    [Fact]
    public void Every_kind_of_lambda_is_awaited() => Run(async w =>
    {
        var (functions, sum) = (w.A.Functions, 0);
        functions.Serve(new FunctionDefinition<int, int>("0"), (n, _) => sum += n);
        functions.Serve(new FunctionDefinition<int, int>("1"), (n, _) => AddAsync(n));
        functions.Serve(new FunctionDefinition<int, int>("2"), (n, _) => AddAsync(n).AsTask());
        functions.Serve(new FunctionDefinition<int, int>("3"), async (n, _) => await AddAsync(n));
        functions.Serve(new FunctionDefinition<int>("4"), (n, _) => sum += n);
        functions.Serve(new FunctionDefinition<int>("5"), (n, _) => AddAsync(n));
        functions.Serve(new FunctionDefinition<int>("6"), (n, _) => AddAsync(n).AsTask());
        functions.Serve(new FunctionDefinition<int>("7"), async (n, _) => await AddAsync(n));
        functions.Serve(new FunctionDefinition<int>("8"), (n, _) => new ValueTask(AddAsync(n).AsTask()));
        for (var i = 0; i < 9; i++)
        {
            if (i < 4)
                Assert.Equal(i + 1, await w.Client.Functions.Caller(new FunctionDefinition<int, int>($"{i}")).CallAsync(1));
            else
                await w.Client.Functions.Caller(new FunctionDefinition<int>($"{i}")).CallAsync(1);
            Assert.Equal(i + 1, sum);
        }

        async ValueTask<int> AddAsync(int n)
        {
            await w.DelayAsync(1);
            return sum += n;
        }
    });

    [Fact]
    public void Callers_that_are_created_per_call_share_one_driver_which_expires() => Run(async w =>
    {
        w.Serve(w.A);
        var kept = w.Client.Functions.Caller(Sleep);
        await kept.CallAsync(0);
        for (var i = 0; i < 20; i++)
            Assert.InRange(await w.MeasureAsync(w.Client.Functions.Caller(new FunctionDefinition<int, string>("sleep")).CallAsync(0).AsTask()), 0, 0.002);
        Assert.Equal(21, Assert.Single(w.Client.Functions.GetSnapshot().Callers).Succeeded);
        await w.DelayAsync(320);
        Assert.Empty(w.Client.Functions.GetSnapshot().Callers);
        Assert.Equal("a", await kept.CallAsync(0));
    });

    [Fact]
    public void A_handler_can_call_itself() => Run(async w =>
    {
        var factorial = new FunctionDefinition<int, int>("factorial");
        var caller = w.A.Functions.Caller(factorial);
        w.A.Functions.Serve(factorial, async (n, call) => n == 0 ? 1 : n * await caller.CallAsync(n - 1, call.CancellationToken));
        Assert.Equal(120, await caller.CallAsync(5));
        Assert.Throws<InvalidOperationException>(() => w.A.Functions.Serve(factorial, static (n, _) => n));
        await w.A.DisposeAsync();
        await Assert.ThrowsAsync<NetworkClosedException>(async () => await caller.CallAsync(1));
    });

    [Theory, InlineData(false), InlineData(true)]
    public void Exceptions_reach_the_caller_as_failures(bool includesDetails) => Run(async w =>
    {
        var missing = w.A.Functions.Caller(Sleep, new() { Timeout = TimeSpan.FromSeconds(1) });
        var handler = w.A.Functions.Serve(
            Echo,
            (text, _) => text switch { "typed" => throw new FunctionException<int>(7), "nested" => missing.CallAsync(0), _ => throw new IOException(text) },
            new() { IncludeExceptionDetails = includesDetails });
        var caller = w.Client.Functions.Caller(Echo);
        Assert.Equal(7, (await Assert.ThrowsAsync<FunctionException<int>>(async () => await caller.CallAsync("typed"))).Error);
        var error = await FailsAsync(caller.CallAsync("secret"), CallOutcome.Failed, "has failed");
        Assert.Equal(includesDetails, error.Message.Contains("secret", StringComparison.Ordinal));
        Assert.False((await FailsAsync(caller.CallAsync("nested"), CallOutcome.Failed, "has failed")).IsSafeToRepeat);
        Assert.Equal((1, 2, 0), (handler.ServedCalls, handler.FailedCalls, handler.RunningCalls));
    });

    [Fact]
    public void The_deadline_the_trace_and_the_cancellation_reach_the_handler() => Run(async w =>
    {
        using var request = new Activity("request") { TraceStateString = "a=b" }.Start();
        using var listener = new ActivityListener
        {
            ShouldListenTo = static source => source.Name == "Mosaik",
            Sample = (ref options) => options.TraceId == request.TraceId ? ActivitySamplingResult.AllData : ActivitySamplingResult.None,
        };
        ActivitySource.AddActivityListener(listener);
        (CallContext Call, Activity? Span)? seen = null;
        w.A.Functions.Serve(Sleep, async (_, call) =>
        {
            seen = (call, Activity.Current);
            await w.DelayAsync(5);
            return "";
        });
        using var cancellation = new CancellationTokenSource();
        var pending = (await w.ConnectAsync(1)).CallAsync(0, cancellation.Token).AsTask();
        await w.DelayAsync(1);
        var (context, span) = Assert.NotNull(seen);
        Assert.Equal((w.Client.Local.Id, request.TraceId, "a=b"), (context.Caller.Id, span?.TraceId, span?.TraceStateString));
        Assert.Same(request, Activity.Current);
        Assert.InRange(Assert.NotNull(context.TimeRemaining).TotalSeconds, 29, 29.01);
        cancellation.Cancel();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => pending);
        await w.DelayAsync(0.01);
        Assert.True(context.CancellationToken.IsCancellationRequested);
    });

    [Fact]
    public void Calls_avoid_a_release_with_other_types() => Run(async w =>
    {
        w.A.Functions.Serve(new FunctionDefinition<int, double>("sleep"), static (_, _) => 1);
        await FailsAsync(w.Client.Functions.Caller(Sleep).CallAsync(0), CallOutcome.NotStarted, "The caller cannot read the response");
        w.Serve(w.B);
        Assert.Equal(["b", "b"], await CallManyAsync(w.Client.Functions.Caller(Sleep), 2, 0));
    });

    [Fact]
    public void A_handler_adopts_the_format_of_its_caller_unless_it_has_chosen_one() => Run(
        async w =>
        {
            w.Serve(w.B, function: Sleep with { Format = DatumFormat.Postcard });
            await FailsAsync(w.Client.Functions.Caller(Sleep).CallAsync(0), CallOutcome.NotStarted, "Set the same Format");
            w.Serve(w.A);
            Assert.Equal("a", await w.Client.Functions.Caller(Sleep).CallAsync(0));
            var wrong = w.Client.Functions.Caller(new FunctionDefinition<string, string>("sleep"));
            Assert.False((await FailsAsync(wrong.CallAsync("x"), CallOutcome.NotStarted, "cannot decode")).IsTransient);
            var limit = TimeSpan.FromSeconds(5);
            Assert.NotNull((await w.Client.Functions.DescribeAsync(Sleep.Id, limit, default)).Request);
            Assert.Equal("\"a\""u8.ToArray(), (await w.Client.Functions.CallRawAsync(Sleep.Id, "json", [.. "1"u8], limit, default)).Body);
        },
        client: new() { Format = DatumFormat.Json() });

    [Fact]
    public void Json_allows_an_added_property_but_not_a_renamed_one() => Run(
        async w =>
        {
            w.A.Functions.Serve(new FunctionDefinition<Line[], int>("sum"), static (lines, _) => lines.Sum(static line => line.Count));
            Assert.Equal(2, await w.Client.Functions.Caller(new FunctionDefinition<ExtendedLine[], int>("sum")).CallAsync([new("a", 2, 3)]));
            var renamed = w.Client.Functions.Caller(new FunctionDefinition<RenamedLine[], int>("sum"));
            await FailsAsync(renamed.CallAsync([new("a", 2)]), CallOutcome.NotStarted, "JsonPropertyName");
        },
        client: new() { Format = DatumFormat.Json() });

    [Fact]
    public void Messages_are_limited_on_both_sides() => Run(async w =>
    {
        w.A.Functions.Serve(Echo with { MaxMessageBytes = 100_000 }, static (text, _) => text + text);
        foreach (var caller in new[] { w.Client.Functions.Caller(Echo), w.A.Functions.Caller(Echo) })
        {
            var replies = await Task.WhenAll(Enumerable.Range(0, 120).Select(i => caller.CallAsync(new string('x', 17_000 + i)).AsTask()));
            Assert.Equal(Enumerable.Range(17_000, 120), replies.Select(static text => text.Length / 2));
            await FailsAsync(caller.CallAsync(new string('x', 60_000)), CallOutcome.Failed, "MaxMessageBytes");
            await FailsAsync(caller.CallAsync(new string('x', 100_000)), CallOutcome.NotStarted, "MaxMessageBytes");
            await Assert.ThrowsAsync<DatumTooLargeException>(async () => await caller.CallAsync(new string('x', 5_000_000)));
        }
    });

    [Fact]
    public void Access_rules_follow_the_tags_of_both_sides() => Run(async w =>
    {
        var function = Sleep with { CallersMust = [static peer => peer.Tags.Contains("in")], HandlersMust = [static peer => peer.Tags.Contains("in")] };
        w.Serve(w.A, function: function);
        var caller = w.Client.Functions.Caller(function);
        await FailsAsync(caller.CallAsync(0), CallOutcome.NotStarted, "does not allow the handler");
        w.A.Discovery.AddTags("in");
        await FailsAsync(caller.CallAsync(0), CallOutcome.NotStarted, "does not allow the caller");
        w.Client.Discovery.AddTags("in");
        await caller.When.Available().WithTags("in");
        await caller.CallAsync(0);
        w.Client.Discovery.RemoveTags("in");
        await FailsAsync(caller.CallAsync(0), CallOutcome.NotStarted, "does not allow the caller");
        Assert.True(caller.When.Unavailable().IsMet);
    });

    [Fact]
    public void A_caller_loses_access_when_its_ticket_expires() => Run(async w =>
    {
        var function = Sleep with { CallerTickets = [new JwtValidator(Key) { TimeProvider = w.World.Time }] };
        w.Serve(w.A, function: function);
        w.Client.Discovery.AddTicket(new JwtIssuer(Key) { TimeProvider = w.World.Time, Lifetime = TimeSpan.FromMinutes(1) }.Issue(w.Client.Local.Id));
        await w.Client.Functions.Caller(function).CallAsync(0);
        await w.DelayAsync(61);
        await FailsAsync(w.Client.Functions.Caller(function).CallAsync(0), CallOutcome.NotStarted, "does not allow the caller");
    });

    [Theory, InlineData(false), InlineData(true)]
    public void A_request_is_unsafe_to_repeat_after_an_ordinary_call_has_run(bool isIdempotent) => Run(async w =>
    {
        CallerWrites.Track();
        var function = Sleep with { Idempotent = isIdempotent };
        await FailsAsync(w.Client.Functions.Caller(function).CallAsync(0), CallOutcome.NotStarted, "No known node");
        Assert.False(CallerWrites.HasWritten);
        w.Serve(w.A, function: function);
        await w.Client.Functions.Caller(function).CallAsync(0);
        Assert.Equal(!isIdempotent, CallerWrites.HasWritten);
    });

    [Fact]
    public void A_null_response_in_postcard_is_explained() => Run(async w =>
    {
        var find = new FunctionDefinition<int, Line?>("find");
        w.A.Functions.Serve(find, static (_, _) => Task.FromResult<Line?>(null));
        await FailsAsync(w.Client.Functions.Caller(find).CallAsync(0), CallOutcome.Failed, "returned null");
    });

    [Fact]
    public void A_unit_test_can_create_a_context()
    {
        var context = new CallContext(timeRemaining: TimeSpan.FromSeconds(1), cancellationToken: new(canceled: true));
        Assert.Equal(TimeSpan.FromSeconds(1), context.TimeRemaining);
        Assert.True(context.CancellationToken.IsCancellationRequested);
        Assert.Empty(context.Caller.Tags);
    }

    public sealed record Line(string Name, int Count);

    public sealed record ExtendedLine(string Name, int Count, int Price);

    public sealed record RenamedLine(string Name, int Quantity);
}
