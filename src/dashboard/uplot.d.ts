// Types for the copy of uPlot that the build puts here, because browsers import modules by path.

import uPlot from 'uplot';

export = uPlot;
