using System.Text.RegularExpressions;

namespace Mosaik.Architecture.Tests;

/// <summary>Checks that a message inserts a name into an advised command only through <c>CommandAdvice</c>, which quotes it for a shell.</summary>
public sealed partial class AdvisedCommandTests
{
    [Fact]
    public void Every_name_in_an_advised_command_is_quoted() => SourceText.AssertNone(
        from file in SourceText.Files
        where file.StartsWith("src/", StringComparison.Ordinal) && file.EndsWith(".cs", StringComparison.Ordinal)
        from line in SourceText.Lines(file)
        where UnquotedValue().IsMatch(line.Line)
        select $"{file}:{line.Number}: use CommandAdvice.FormatArguments or FormatOption: {line.Line.Trim()}");

    [Theory]
    [InlineData("run 'mosaik jobs dead {name}'", true), InlineData("'mosaik cluster repair {id:S} --from {node}'", true)]
    [InlineData("'mosaik jobs dead {CommandAdvice.FormatArguments(name)}' for '{name}'", false), InlineData("'mosaik jobs dead {QueueArgument}'", false)]
    public void An_unquoted_name_is_detected(string line, bool isUnquoted) => Assert.Equal(isUnquoted, UnquotedValue().IsMatch(line));

    // Short ids and times need no quotes. A log message gets the quoted name in a parameter whose name ends with Argument.
    [GeneratedRegex(@"'mosaik [^']*\{(?!CommandAdvice\.Format|BackupLocation\.FormatTime\(|[\w.]+:S\}|\w+Argument\})", RegexOptions.None, matchTimeoutMilliseconds: 60_000)]
    private static partial Regex UnquotedValue();
}
