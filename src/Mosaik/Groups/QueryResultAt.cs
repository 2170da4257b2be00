using System.Runtime.InteropServices;

namespace Mosaik.Groups;

/// <summary>The result of a query and the log position that it reflects. Equality compares only the results.</summary>
/// <typeparam name="TResult">The type of the result.</typeparam>
[StructLayout(LayoutKind.Auto)]
public readonly record struct QueryResultAt<TResult> : IEquatable<QueryResultAt<TResult>>
{
    internal QueryResultAt(TResult result, LogIndex position)
    {
        Result = result;
        Position = position;
    }

    /// <summary>Gets the result of the query.</summary>
    public TResult Result { get; }

    /// <summary>Gets the commit index of the answering node at the time of the query.</summary>
    public LogIndex Position { get; }

    /// <inheritdoc/>
    public bool Equals(QueryResultAt<TResult> other) => EqualityComparer<TResult>.Default.Equals(Result, other.Result);

    /// <inheritdoc/>
    public override int GetHashCode() => Result is null ? 0 : Result.GetHashCode();

    /// <summary>Returns the string representation of the result.</summary>
    /// <returns>The string representation.</returns>
    public override string ToString() => Result?.ToString() ?? "";

    /// <summary>Returns the result of the query.</summary>
    /// <returns>The same as <see cref="Result"/>.</returns>
    public TResult ToTResult() => Result;

    /// <summary>Converts to the result of the query.</summary>
    /// <param name="value">The result with its log position.</param>
    public static implicit operator TResult(QueryResultAt<TResult> value) => value.Result;
}
