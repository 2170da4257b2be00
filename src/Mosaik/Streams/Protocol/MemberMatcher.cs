using PolyType.Abstractions;

namespace Mosaik.Streams.Protocol;

/// <summary>One compiled filter condition on a field or property (member) of a message.</summary>
internal abstract class MemberMatcher<T>
{
    /// <summary>Returns whether the message satisfies the condition. The member's getter is user code and may throw.</summary>
    public abstract bool Matches(ref T message);
}

/// <summary>Matches if the member equals any of the values.</summary>
internal sealed class AnyOfMatcher<T, TValue>(Getter<T, TValue> getter, TValue[] values) : MemberMatcher<T>
{
    public override bool Matches(ref T message)
    {
        var value = getter(ref message);
        foreach (var candidate in values)
            if (EqualityComparer<TValue>.Default.Equals(value, candidate))
                return true;
        return false;
    }
}

/// <summary>Matches if the member lies in an inclusive range. Both bounds are optional.</summary>
internal sealed class RangeMatcher<T, TValue>(
    Getter<T, TValue> getter, (bool Exists, TValue Value) lowerBound, (bool Exists, TValue Value) upperBound, IComparer<TValue> comparer)
    : MemberMatcher<T>
{
    public override bool Matches(ref T message)
    {
        var value = getter(ref message);
        return value is not (null or double.NaN or float.NaN)
            && (!lowerBound.Exists || comparer.Compare(value, lowerBound.Value) >= 0)
            && (!upperBound.Exists || comparer.Compare(value, upperBound.Value) <= 0);
    }
}
