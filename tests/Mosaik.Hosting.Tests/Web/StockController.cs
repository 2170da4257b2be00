using Microsoft.AspNetCore.Mvc;
using Mosaik.Collections;

namespace Mosaik.Hosting.Tests.Web;

/// <summary>The controller of <see cref="ReadYourWritesTests"/>.</summary>
public sealed class StockController(Table<string, int> stock) : ControllerBase
{
    [HttpGet("/controller")]
    public IEnumerable<int> Get() => stock.Select(static row => row.Value);
}
