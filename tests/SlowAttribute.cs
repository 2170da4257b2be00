using Xunit.v3;

namespace Mosaik.Tests;

/// <summary>Marks tests that take many seconds of CPU time. <c>dotnet test</c> runs them only with <c>MOSAIK_SLOW_TESTS=1</c>, as CI does.</summary>
[AttributeUsage(AttributeTargets.Class | AttributeTargets.Method)]
internal sealed class SlowAttribute : Attribute, ITraitAttribute
{
    public IReadOnlyCollection<KeyValuePair<string, string>> GetTraits() => [new("Category", "Slow")];
}
