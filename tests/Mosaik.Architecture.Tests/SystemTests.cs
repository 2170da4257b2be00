using System.Reflection;
using System.Text.RegularExpressions;

namespace Mosaik.Architecture.Tests;

/// <summary>What differs between operating systems has few places, and everything above them is the same on all.</summary>
public sealed partial class SystemTests
{
    private const string SocketSystems = @"^Mosaik\.Quic\.Driver\.Sockets\.(Linux|Apple|Windows)(\.|$)";

    /// <summary>Folders with the numbers, layouts and calls of one system.</summary>
    private static readonly string[] Systems = ["Linux", "Apple", "Windows"];

    /// <summary>Files that ask which system they run on, each with its reason.</summary>
    private static readonly Dictionary<string, string> Choosers = new(StringComparer.Ordinal)
    {
        ["src/Mosaik.Quic/Driver/Sockets/SystemSockets.cs"] = "chooses how sockets are used",
        ["src/Mosaik.Quic/Driver/Files/KeyLogFile.cs"] = "chooses how a file is opened that several processes write",
        ["src/Mosaik/Networking/Transport/LocalInterfaces.cs"] = "tells bridges from other interfaces, where a folder says so",
        ["src/Mosaik/FileSystem/Driver/SystemFiles.cs"] = "chooses how files are flushed, renamed and locked",
        ["src/Mosaik.Relay/Driver/RelayCertificate.cs"] = "stores a key where the system serves no other",
        ["src/Mosaik.Relay/Driver/RelayServerCheck.cs"] = "says why a port is denied",
        ["src/Mosaik.Quic/Driver/Timers/TimerResolutionRequest.cs"] = "chooses how fine timers are asked for",
        ["src/Mosaik.Cli/Consoles/SystemConsole.cs"] = "chooses how the standard streams and signals are used",
        ["src/Mosaik.Templates/templates/mosaik-node/Program.cs"] = "waits where the system would not",
    };

    [Fact]
    public void Few_files_ask_which_system_they_run_on()
    {
        var asking =
            from file in SourceText.Files
            where file.StartsWith("src/", StringComparison.Ordinal) && file.EndsWith(".cs", StringComparison.Ordinal)
            where SourceText.Lines(file).Any(static line => Question().IsMatch(line.Line))
            select file;
        // A file on the list that asks no more is taken off it.
        Assert.Equal(Choosers.Keys.Order(StringComparer.Ordinal), asking);
    }

    [Fact]
    public void Calls_of_a_system_are_in_a_folder_of_its_name()
    {
        var found =
            from file in SourceText.Files
            where file.StartsWith("src/", StringComparison.Ordinal) && file.EndsWith(".cs", StringComparison.Ordinal)
            where !file.Split('/').Intersect(Systems).Any()
            from line in SourceText.Lines(file)
            where Import().IsMatch(line.Line)
            select $"{file}:{line.Number}: {line.Line.Trim()}";
        SourceText.AssertNone(found);
    }

    [Fact]
    public void Only_the_factory_knows_the_sockets_of_the_systems()
    {
        var knowing =
            from type in Rooms.Types
            where !Regex.IsMatch(type.Namespace.FullName, SocketSystems)
            where type.Dependencies.Any(static d => Regex.IsMatch(Rooms.NamespaceOf(d.Target), SocketSystems))
            select type.Name;
        Assert.Equal(["SystemSockets"], knowing.Distinct());
    }

    /// <summary>
    /// A type with more is several in one: whoever changes a method of it has to know who else writes all of them.
    /// </summary>
    [Fact]
    public void No_type_of_the_driver_has_more_than_26_fields()
    {
        const BindingFlags All =
            BindingFlags.Instance | BindingFlags.Static | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly;
        var large =
            from type in Assembly.Load("Mosaik.Quic").GetTypes()
            where type.Namespace?.StartsWith("Mosaik.Quic.Driver", StringComparison.Ordinal) == true && !type.IsEnum
            let count = type.GetFields(All).Length
            where count > 26
            select $"{type.FullName}: {count}";
        SourceText.AssertNone(large);
    }

    [GeneratedRegex(@"\b(OperatingSystem\.Is|OSPlatform\b|RuntimeInformation\.(Is)?OS)")]
    private static partial Regex Question();

    [GeneratedRegex(@"\[(LibraryImport|DllImport)\b")]
    private static partial Regex Import();
}
