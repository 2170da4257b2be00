using Mosaik.Simulation.Mutants;

namespace Mosaik.Architecture.Tests;

/// <summary>
/// Every planted bug finds the text that it changes, and finds it once. <c>eng/mutants</c> needs that; whoever moves such a line
/// learns it here, in a moment.
/// </summary>
public sealed class PlantedBugTests
{
    private static readonly string Folder = Repository.PathOf("tests", "Mosaik.Simulation", "Mutants");

    public static TheoryData<string> Catalogues => [.. MutationSource.Catalogues(Folder).Select(Path.GetFileName).OfType<string>()];

    [Theory, MemberData(nameof(Catalogues))]
    public void The_source_has_the_place_of_every_planted_bug(string catalogue) => SourceText.AssertNone(
        from bug in MutationSource.ReadAll(Path.Combine(Folder, catalogue))
        group bug by bug.SourcePath into changed
        let path = Repository.PathOf(changed.Key)
        let text = File.Exists(path) ? File.ReadAllText(path) : null
        from bug in changed
        let places = text is null ? 0 : bug.FindIn(text).Count
        where places != 1
        select $"{bug.Name} ({catalogue}): {(text is null ? "there is no file" : $"its original is {places} times, not once, in")} {changed.Key}");

    /// <summary>One build has all bugs, each behind a switch: a place may lie within another one, but not across its end.</summary>
    [Fact]
    public void No_two_places_overlap_in_part() => SourceText.AssertNone(
        from bug in MutationSource.Catalogues(Folder).SelectMany(MutationSource.ReadAll)
        group bug by Repository.PathOf(bug.SourcePath) into changed
        where File.Exists(changed.Key)
        let text = File.ReadAllText(changed.Key)
        let places = changed.SelectMany(bug => bug.FindIn(text).Select(place => (bug.Name, place.Start, place.End))).ToList()
        from first in places
        from second in places
        where first.Start < second.Start && second.Start < first.End && first.End < second.End
        select $"{first.Name} and {second.Name}");

    [Fact]
    public void No_two_planted_bugs_share_a_name() => SourceText.AssertNone(
        from catalogue in MutationSource.Catalogues(Folder)
        from bug in MutationSource.ReadAll(catalogue)
        group Path.GetFileName(catalogue) by bug.Name into named
        where named.Count() > 1
        select $"{named.Key}: {string.Join(", ", named)}");
}
