using System.Diagnostics;
using Mosaik.Diagnostics;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Calls;

/// <summary>The span of a call with commands, from the caller's request to the state of this member.</summary>
/// <remarks>Made only where somebody listens.</remarks>
internal sealed class CallTrace
{
    private readonly Activity _span;
    private readonly DateTimeOffset _begunAt = Tracing.Now;

    private CallTrace(Activity span) => _span = span;

    /// <summary>What spans below this one name as their parent.</summary>
    public ActivityContext Context => _span.Context;

    /// <summary>Begins below the caller's span; null = nobody wants it.</summary>
    public static CallTrace? Begin(string verb, Type? machine, NetworkId network, GroupId group, int commands)
    {
        if (Tracing.Begin($"{verb} {machine?.Name}", ActivityKind.Client) is not { } span)
            return null;
        span.SetTag("mosaik.network", network.ToString("S", null)).SetTag("mosaik.group", group.ToString("S", null))
            .SetTag("mosaik.name", group.Name).SetTag("mosaik.commands", commands);
        return new CallTrace(span);
    }

    /// <summary>Where the commands are in the log.</summary>
    public void SetPosition(LogRange range, Term term) => _span
        .SetTag("mosaik.term", (long)term.Value)
        .SetTag("mosaik.index.first", (long)range.Start.Value)
        .SetTag("mosaik.index.last", (long)range.End.Value);

    /// <summary>The commands are committed, and were applied here from a time on. What came before was the way there.</summary>
    public void Committed(LogRange range, Term term, DateTimeOffset appliedFrom)
    {
        SetPosition(range, term);
        Tracing.Add("commit", _span.Context, _begunAt, appliedFrom);
    }

    /// <summary>The call's result, with which the span ends.</summary>
    public ValueTask<T> ObserveAsync<T>(ValueTask<T> result) => Tracing.ObserveAsync(_span, result);
}
