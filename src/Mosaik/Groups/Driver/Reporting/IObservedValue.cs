namespace Mosaik.Groups.Driver.Reporting;

/// <summary>The members of an <see cref="ObservedValue{T}"/> that a condition needs regardless of the value's type.</summary>
internal interface IObservedValue
{
    /// <summary>The clock for callers that add a timeout to their wait.</summary>
    TimeProvider Clock { get; }

    /// <summary>Describes the current state in sentences, as the reason why a condition is not met.</summary>
    Func<string> Describe { get; }
}
