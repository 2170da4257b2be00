using System.Collections.Concurrent;
using System.Reflection;
using System.Text.RegularExpressions;
using Xunit.Sdk;

namespace Mosaik.Architecture.Tests.Releases;

/// <summary>
/// Checks that a program which follows the latest release's documentation works after the upgrade steps. <c>eng/compat programs</c> sets
/// <c>MOSAIK_RELEASE_CHECK</c> to a directory in which <c>release</c> has the release's files, and <c>bin</c> has today's libraries.
/// </summary>
public sealed partial class LatestReleaseTests
{
    private readonly Changelog _changelog = new(File.ReadAllText(Repository.PathOf("CHANGELOG.md")));

    private static string Folder => Environment.GetEnvironmentVariable("MOSAIK_RELEASE_CHECK") ?? throw new InvalidOperationException("Run 'eng/compat programs'.");

    private static string Release => Path.Combine(Folder, "release");

    [Fact(Explicit = true)]
    public async Task The_documented_programs_compile_and_run_after_the_upgrade_steps()
    {
        var steps = new UpgradeSteps(File.ReadLines(Repository.PathOf("tests", "compat", "upgrade-steps.txt")), _changelog);
        var programs = DocumentedProgram.ReadAll(Release, steps.Apply);
        ConcurrentQueue<string> problems = new([
            .. steps.UnusedPatterns.Select(static pattern => $"upgrade-steps.txt: '{pattern}' matches nothing."),
            .. ProgramRun.ListedNames.Except(programs.Select(static program => program.Name), StringComparer.Ordinal)
                .Select(static name => $"ProgramRun.cs: the release has no program '{name}'."),
        ]);

        // Most programs wait for elections and peers, so more of them run than there are cores.
        await Parallel.ForEachAsync(programs.Index(), new ParallelOptions { MaxDegreeOfParallelism = 3 }, async (each, _) =>
        {
            var (name, program) = ($"Program{each.Index}", each.Item);
            var assembly = Path.Combine(Folder, "bin", $"{name}.dll");
            try
            {
                using (var file = File.Create(assembly))
                    SourceText.AssertNone(program.Compile(name, file));
                if (ProgramRun.Find(program) is { } run)
                    await run.RunAsync(program, assembly, Path.Combine(Folder, name));
            }
            catch (XunitException error)
            {
                problems.Enqueue($"{program.Name}: {error.Message}");
            }
        });
        SourceText.AssertNone(problems);
    }

    [Fact(Explicit = true)]
    public void The_changelog_has_each_documented_name_that_is_gone()
    {
        var code = DocumentedProgram.FindPages(Release).SelectMany(File.ReadLines).SelectMany(CodeSpans.Find)
            .Concat(DocumentedProgram.ReadAll(Release, static text => text).SelectMany(static program => program.Files.Values));
        var documented = code.SelectMany(static text => Word().Matches(text)).Select(static word => word.Value).ToHashSet(StringComparer.Ordinal);
        var api = CompatibilityTests.AssemblyNames.SelectMany(static name => PublicSurface.Of(Assembly.Load(name), includeInherited: true)).ToHashSet(StringComparer.Ordinal);
        (string Name, string Subject)[] removed =
        [
            .. RemovedNames.InApi(ReadLines(Release, "tests/compat/api", "*.txt"), api).Where(each => documented.Contains(each.Name)),
            .. ComparePages(RemovedNames.InCli, "cli.md"),
            .. ComparePages(RemovedNames.InConfiguration, "configuration.md"),
            .. ComparePages(RemovedNames.InMetrics, "*.md"),
        ];
        SourceText.AssertNone(
            from each in removed.Distinct()
            where !_changelog.Names(each.Name)
            select $"{each.Subject} is gone or has changed, so the current section of CHANGELOG.md must name `{each.Name}`.");
    }

    // ReferenceCompatibilityTests checks that today's pages are current.
    private static IEnumerable<(string Name, string Subject)> ComparePages(
        Func<IEnumerable<string>, IEnumerable<string>, IEnumerable<(string Name, string Subject)>> findRemoved, string pattern)
    {
        var released = ReadLines(Release, "docs/reference", pattern);
        Assert.NotEmpty(findRemoved(released, [])); // a change of the page's layout must not hide its names
        return findRemoved(released, ReadLines(Repository.Root, "docs/reference", pattern));
    }

    private static string[] ReadLines(string root, string folder, string pattern) => [.. Directory.GetFiles(Path.Combine(root, folder), pattern).SelectMany(File.ReadLines)];

    [GeneratedRegex(@"\w+")]
    private static partial Regex Word();
}
