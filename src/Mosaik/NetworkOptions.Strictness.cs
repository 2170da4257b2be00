namespace Mosaik;

/// <content>The opt-in that turns warnings about suspected mistakes into refusals.</content>
public sealed partial record NetworkOptions
{
    /// <summary>The highest <see cref="StrictnessLevel"/> of this version. It is internal, so that an upgrade never raises a program's level.</summary>
    internal const int HighestStrictnessLevel = 3;

    /// <summary>
    /// Which suspected mistakes the node refuses. With 0 (the default), the node refuses only proven mistakes, and warns about the others.
    /// With 1, 2 or 3, it also refuses the suspected mistakes that docs/guides/strictness.md lists. A level never changes its meaning,
    /// so a later version adds its refusals to a higher level. New applications should set the highest level.
    /// A production node with the safe defaults reports the notice <c>strictness-unset</c> until you set this property, if only to 0.
    /// </summary>
    public int StrictnessLevel { get; init => (field, IsStrictnessChosen) = (value, true); }

    /// <summary>Whether the application has set <see cref="StrictnessLevel"/>.</summary>
    internal bool IsStrictnessChosen { get; init; }

    private void ValidateStrictnessLevel()
    {
        if (StrictnessLevel is < 0 or > HighestStrictnessLevel)
            throw CreateOptionException(nameof(StrictnessLevel), $"must be between 0 and {HighestStrictnessLevel} in this version of Mosaik, but is {StrictnessLevel}");
    }
}
