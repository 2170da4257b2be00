using System.Diagnostics;
using Mosaik.Diagnostics;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Calls;

/// <summary>
/// The tracing span of a call that submits commands. The span lasts from the caller's request until this member has applied the commands.
/// </summary>
/// <remarks>It is created only while a trace listener is attached.</remarks>
internal sealed class CallTrace(Activity span)
{
    private readonly DateTimeOffset _startedAt = Tracing.Now;

    public ActivityContext Context => span.Context;

    /// <summary>Starts a child of the caller's span. Returns null if no listener samples it.</summary>
    public static CallTrace? Start(string operation, Type? stateMachineType, NetworkId network, GroupId group, int commandCount)
    {
        if (Tracing.StartSpan($"{operation} {stateMachineType?.Name}", ActivityKind.Client) is not { } span)
            return null;
        span.SetTag("mosaik.network", network.ToString("S", null)).SetTag("mosaik.group", group.ToString("S", null))
            .SetTag("mosaik.name", group.Name).SetTag("mosaik.commands", commandCount);
        return new CallTrace(span);
    }

    public void SetPosition(LogRange range, Term term) => span
        .SetTag("mosaik.term", (long)term.Value)
        .SetTag("mosaik.index.first", (long)range.Start.Value)
        .SetTag("mosaik.index.last", (long)range.End.Value);

    /// <summary>Adds a <c>commit</c> span, which lasts from the start of the call until this member began to apply the commands.</summary>
    public void OnCommitted(LogRange range, Term term, DateTimeOffset applyStartedAt)
    {
        SetPosition(range, term);
        Tracing.RecordSpan("commit", span.Context, _startedAt, applyStartedAt);
    }

    /// <summary>Awaits the call's result, and then ends the span.</summary>
    public ValueTask<T> ObserveAsync<T>(ValueTask<T> result) => Tracing.ObserveAsync(span, result);
}
