using System.Text;
using Mosaik.Codecs.Protocol;

namespace Mosaik.Tests.Codecs;

/// <summary>The shortcut with which an update skips the search for another release's properties.</summary>
public sealed class JsonShapeTests
{
    [Theory]
    [InlineData("""{"A":1,"B":[{"C":null}]}""", """{"A":"x", "B":[{"C":true}]}""", true)]
    [InlineData("""{"A":1,"B":2}""", """{"A":1}""", false)]
    [InlineData("""{"A":1,"B":2}""", """{"A":1,"C":2}""", false)]
    [InlineData("""{"A":[{"B":1,"C":2}]}""", """{"A":[{"B":1},{"C":2}]}""", false)]
    [InlineData("""{"A":{"B":1}}""", """{"A":null}""", false)]
    [InlineData("""{"A":1,}""", """{"A":1}""", false)]
    public void Only_scalars_may_differ(string first, string second, bool expected)
    {
        Assert.Equal(expected, JsonShape.AreEqual(Encoding.UTF8.GetBytes(first), Encoding.UTF8.GetBytes(second)));
        Assert.Equal(expected, JsonShape.AreEqual(Encoding.UTF8.GetBytes(second), Encoding.UTF8.GetBytes(first)));
    }
}
