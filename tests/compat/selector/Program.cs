// Prints the test methods of a release's test assembly that use only the library's public API. Their shared fixtures may use internals, for
// example to provide a disk in memory. If such an internal has changed, the test cannot run, and its line starts with "-".
// The arguments are the test assembly beside the released libraries, and the paths of today's libraries.
using Mono.Cecil;
using Mosaik.Compat;

using var resolver = new DefaultAssemblyResolver();
resolver.AddSearchDirectory(Path.GetDirectoryName(Path.GetFullPath(args[0])));
using var module = ModuleDefinition.ReadModule(args[0], new ReaderParameters { AssemblyResolver = resolver });
var usage = new InternalUsage(module, [.. args[1..].Select(static path => Path.GetFileNameWithoutExtension(path))]);
var current = new HashSet<string>(StringComparer.Ordinal);
foreach (var path in args[1..])
{
    using var library = ModuleDefinition.ReadModule(path);
    current.UnionWith(library.GetTypes().SelectMany(static type => (MemberReference[])[type, .. type.Methods, .. type.Fields]).Select(Describe));
}

var lines =
    from type in module.GetTypes()
    from test in type.Methods
    where test.CustomAttributes.Any(static attribute => attribute.AttributeType.Name is "FactAttribute" or "TheoryAttribute")
    where !usage.FindInOwnClass(test).Any()
    select $"{(usage.FindWithFixtures(test).Select(Describe).All(current.Contains) ? "" : "-")}{type.FullName.Replace('/', '+')}.{test.Name}";
foreach (var line in lines.Distinct(StringComparer.Ordinal))
    Console.WriteLine(line);

// A fixture may implement a type, and the values of an enum are compiled into their users.
static string Describe(MemberReference member) => member is TypeDefinition type
    ? string.Join(' ', [
        type.FullName, .. type.Methods.Where(static method => method.IsAbstract).Select(static method => method.FullName),
        .. type.Fields.Where(field => type.IsEnum && field.HasConstant).Select(static field => $"{field.Name}={field.Constant}")])
    : member.FullName;
