using System.Text.RegularExpressions;

namespace Mosaik.Architecture.Tests;

/// <summary>
/// A user cannot predict behavior that depends on an inspection of the application's code or objects at run time. The lists
/// must not grow: a new check of application code belongs in the analyzer (docs/internals/architecture.md#inspection-of-the-application).
/// </summary>
public sealed partial class InspectionTests
{
    /// <summary>The files that may read method bodies, each with its purpose.</summary>
    private static readonly Dictionary<string, string> IlReaders = new(StringComparer.Ordinal)
    {
        ["src/Mosaik/Groups/Driver/States/UnsavedFields.cs"] = "finds the fields of a state machine that its typed snapshot would lose",
        ["src/Mosaik/Primitives/Datums/MemberStorage.cs"] = "finds the field behind a property",
        ["src/Mosaik/Primitives/Datums/VerbatimMembers.cs"] = "proves that a constructor stores its argument unchanged",
        ["src/Mosaik/Primitives/Schemas/JsonDefaults.cs"] = "finds the defaults that the code states as literals",
    };

    /// <summary>The other files that may use reflection on fields, properties or constructors, each with its purpose.</summary>
    private static readonly Dictionary<string, string> MemberReaders = new(StringComparer.Ordinal)
    {
        // The application's objects decide how Mosaik behaves.
        ["src/Mosaik.Hosting/Driver/WebServerService.cs"] = "finds a handler that receives the web server",
        ["src/Mosaik.Hosting/Driver/ScopedDependencies.cs"] = "finds a stream handler that needs a scope for each message",

        // Values are copied, or checked for data that a copy would lose.
        ["src/Mosaik/Collections/Protocol/KeyRules.cs"] = "finds mutable members of keys",
        ["src/Mosaik/Groups/Driver/States/CopyComparer.cs"] = "compares a typed state with its copy",
        ["src/Mosaik/Groups/Driver/States/QueryResultCopier.cs"] = "copies the result of a local query",
        ["src/Mosaik/Primitives/Datums/CollectionComparers.cs"] = "finds comparers that no serializer stores",
        ["src/Mosaik/Primitives/Datums/ComparedMembers.cs"] = "compares a value with its decoded copy",
        ["src/Mosaik/Primitives/Datums/Immutability.cs"] = "decides whether readers can share a value",
        ["src/Mosaik/Primitives/Datums/RoundTripProof.cs"] = "proves that a value needs no decoded copy",
        ["src/Mosaik/Tables/Protocol/IndexMemberResolver.cs"] = "finds the JSON member that an index reads",
        ["src/Mosaik.Postcard/Building/HiddenState.cs"] = "finds state that serialization would omit",
        ["src/Mosaik.Postcard/Converters/ExtendedCollectionConverter.cs"] = "finds properties of a collection that serialization would omit",

        // Serialization and registration read the declarations of types.
        ["src/Mosaik/Primitives/Datums/JsonContracts.cs"] = "reads how a JSON member is serialized",
        ["src/Mosaik/Primitives/Datums/JsonSetters.cs"] = "restores members without a public setter",
        ["src/Mosaik/Primitives/Datums/WireNames.cs"] = "names a type on the wire",
        ["src/Mosaik.Hosting/MosaikBuilder.Databases.cs"] = "registers a database and its tables",
        ["src/Mosaik.Postcard/Building/ConverterBuilder.Objects.cs"] = "builds the converter of an object",
        ["src/Mosaik.Postcard/Building/ElementAnnotations.cs"] = "reads the nullability of elements",
        ["src/Mosaik.Postcard/Building/LateSetters.cs"] = "restores members without a public setter",
        ["src/Mosaik.Postcard/Converters/BoxedTupleConverter.cs"] = "converts tuples under Native AOT",

        // The types belong to libraries, and not to the application.
        ["src/Mosaik/Backups/Driver/BackupStores.cs"] = "creates the store of an optional package",
        ["src/Mosaik.AspNetCore/Errors/GrpcFailure.cs"] = "uses gRPC without a reference to it",
        ["src/Mosaik.Testing/LocalWorkQueue.cs"] = "keeps the thread pool's work on the simulation's thread",
    };

    [Fact]
    public void Only_listed_files_read_IL() => AssertListed(IlReaders.Keys, IlAccess());

    [Fact]
    public void Only_listed_files_walk_objects() => AssertListed(IlReaders.Keys.Concat(MemberReaders.Keys), MemberAccess());

    // A listed file must still match, so that the list shrinks with the code.
    private static void AssertListed(IEnumerable<string> listed, Regex access)
    {
        List<string> found =
        [
            .. from file in SourceText.Files
               where file.Split('/') is ["src", not ("Mosaik.Analyzers" or "Mosaik.Analyzers.Fixes"), ..] && Path.GetExtension(file) is ".cs" or ".template"
               where SourceText.Lines(file).Any(line => access.IsMatch(line.Line))
               select file,
        ];
        SourceText.AssertNone(
        [
            .. found.Except(listed, StringComparer.Ordinal).Select(static file => $"{file}: check application code in the analyzer instead"),
            .. listed.Except(found, StringComparer.Ordinal).Select(static file => $"{file}: remove this file from the list"),
        ]);
    }

    [GeneratedRegex(@"\b(?:GetMethodBody|GetILAsByteArray|MethodBodyBlock)\b")]
    private static partial Regex IlAccess();

    [GeneratedRegex(@"\b(?:BindingFlags|FieldInfo|PropertyInfo|GetRuntime(?:Fields|Properties)|MemberStorage\.GetMembers)\b|\.GetConstructors\(|\.GetProperties\(\)|GetType\(\)\.Get(?:Fields?|Propert(?:y|ies))\(")]
    private static partial Regex MemberAccess();
}
